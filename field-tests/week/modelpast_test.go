package week

import (
	"strings"
)

// pastFaults are scripts that once failed.
var pastFaults = map[string]string{
	// Keys, rooms, restores and clocks.
	"new key":                     "logout A - 0s; flash B A 20s; newkey B A 20s",
	"unsent":                      "room A - 20s; backup A - 0s; split A - 0s; restore A - 0s; say A - 0s; file A - 2s; newkey A A 2s",
	"lost node":                   "logout A - 0s; flash C A 20s; lose C A 20s",
	"archive":                     "archive A - 0s; logout E - 0s; send C A 20s; revoke C A 20s",
	"empty room":                  "room C - 20s; say D - 2s; revoke C A 20s",
	"restore":                     "room C - 20s; backup C - 0s; remove C D 20s; restore C - 20s; say C - 20s",
	"cut off":                     "group A - 2s; save A - 20s; split A - 0s; remove A C 2s; flash C - 0s; unsave C - 20s",
	"owner's new key":             "room C - 2s; newkey C A 0s",
	"archive, lost node":          "archive A - 0s; split E - 2s; send C D 20s; lose C A 0s",
	"second restore":              "backup A - 0s; room D C 20s; restore A - 0s; login A - 2s; restore A - 0s; login A - 2s; say B - 0s",
	"lost revocation":             "backup A - 0s; group A B 20s; revoke D A 0s; restore A - 2s; say C - 20s",
	"removed, new key":            "group A - 1s; logout D - 0s; remove B D 20s; remove A B 20s; newkey B B 20s",
	"removed, restored":           "ntp A - 0s; archive B - 0s; group A B 20s; backup C - 0s; send D C 20s; clock A 72h 2s; title A B 70s; remove A C 20s; restore C - 2s",
	"all seem expired":            "logout D - 0s; send C D 20s; clock D 17520h 2s; newkey C B 20s",
	"restored admin":              "backup B - 0s; ban B atak 0s; ban B atak 20s; ban A previews 2s; split B - 1s; restore B - 0s; ban B location 0s",
	"forgotten ban":               "backup B - 0s; ban B atak 20s; split B - 1s; restore B - 0s; ban B location 0s; ban B location 0s",
	"forgotten revocation":        "backup B - 0s; revoke C B 20s; split B - 1s; restore B - 0s; revoke D B 0s",
	"restart after restore":       "backup D - 0s; restore D - 0s; send D C 0s; clock D 72h 0s",
	"unseen key":                  "split C - 2s; newkey A B 1s; send A C 1s; newkey A A 20s",
	"revoked new key":             "group B - 20s; split C - 2s; newkey D A 20s; revoke D A 20s",
	"revoked new key of an admin": "group B - 20s; split C - 2s; newkey A A 2s; revoke A A 20s",
	"question before prekeys":     "room D - 20s; backup A - 0s; restore A - 2s; restart A - 4s; newkey A B 20s",
	"fast clock":                  "clock B 17520h 2s; ban B atak 20s; clock B 0s 20s",

	// The ways between sites.
	"distant archive":                  "archive A - 0s; split C D 0s; core A C 70s; send C D 2s; photo D C 2s",
	"core rolled back":                 "send A C 2s; split C D 0s; core A C 20s; snapshot A core 10s; cut C core 0s; flash A C 10s; rollback A core 0s; mend A - 60s; expect A - 0s",
	"core emptied":                     "split C D 0s; core A C 20s; wipe A core 0s; send B D 0s",
	"core damaged":                     "room C - 2s; archive B - 0s; silent A - 0s; core E C 0s; core A D 0s; split E - 0s; split D - 0s; cut E core 0s; say B - 1s; photo A D 5s; corrupt E core 0s",
	"core damages a waiting file":      "split C D 0s; core A C 20s; cut C core 0s; photo A C 10s; corrupt A core 0s; mend A - 60s; expect A - 0s",
	"gateways parted":                  "silent A - 0s; core A C 30s; split C D 0s; send A C 0s; send C A 15s; expect A - 0s",
	"gateways on packet radio":         "packet D A 0s; core D B 20s; split D - 200s; photo D C 0s; photo C D 0s; photo D B 0s; photo A D 5m; expect A - 0s",
	"gateways lose their packet radio": "split A - 20s; core C A 0s; packet C A 200s; cut C packet 0s; flash B A 0s; flash A B 0s; flash A C 0s; flash A D 0s",
	"distant gateways parted":          "link B D 0s; core D A 0s; channel B C 20s; split B E 0s; split C A 20s; cut D link 0s; send A D 1s; send D B 20s; flash D A 20s",
	"gateways joined by a courier":     "split B - 0s; split D A 0s; usb A C 0s; core C B 0s; channel A B 20s; carry A - 0s; carry C - 2s; carry A - 10s; send C A 0s; send C B 0s; send C D 0s; send A C 0s; send B C 0s; send D C 0s; expect A 40s 0s",
	"relay with a full disk":           "link C A 20s; split C D 70s; fill C - 0s; photo B D 20s; photo D A 2s; mend A - 20s",
	"file by drive, text by radio":     "room A - 2s; silent A - 0s; usb D C 0s; packet E A 0s; link D A 20s; split C E 0s; split D B 20s; cut D usb 0s; photo C B 20s; carry C - 0s; say C - 2s",
	"full disk in a room on a radio":   "room D - 2s; split E C 20s; channel D C 70s; say A - 20s; fill C - 0s; photo A - 0s",
	"archive in the middle":            "archive A - 0s; link A E 0s; split D E 20s; logout D - 0s; photo A D 60s; login D - 5m; expect A - 0s",
	"files overnight":                  "split B - 0s; channel B A 20s; send B A 20s; photo B A 0s; photo B A 0s; photo B A 0s; photo B A 3s; skip A 12h 10s",
	"damaged file":                     "link A C 0s; send A B 2s; split A - 0s; cut A link 0s; photo A B 0s; corrupt A - 0s; mend A - 10s",
	"full disk":                        "fill B - 0s; photo A B 0s",
	"restart with a full disk":         "split B - 0s; core B D 20s; fill B - 0s; photo D B 20s; restart B - 20s; mend A - 0s",
	"deaf to multicast":                "split A - 0s; split B - 0s; split C - 0s; channel A BC 70s; send A B 20s; deaf B - 0s; flash A B 10s; expect A - 0s",
	"no multicast":                     "split A - 0s; split B - 0s; split C - 0s; channel A BC 70s; send A B 20s; deaf A all 0s; flash A B 10s; expect A - 0s",
	"deaf after an absence":            "split D - 0s; split C - 0s; channel D BC 70s; cut D channel 10m; mend A - 0s; deaf D - 0s; send D A 1s",
	"deaf to a restarted node":         "split D - 0s; channel D B 70s; cut B channel 0s; restart B - 25s; mend A - 0s; deaf D - 0s; send D A 1s",

	// Months of a deployment. Those on links of 64 kb/s hold repair to its targets: 30 s after
	// contact for a FLASH, and two minutes for other mail and for receipts.
	"unit without archive": "ntp A - 0s; archive A - 0s; off D - 0s; skip A 55d 20s; send B C 5s; off A - 0s; off E - 0s; skip A 25d 20s; send B C 5s; skip A 11d 20s; flash B C 0s; expect A 30s 0s",
	"late prekey": "ntp A - 0s; rate A 64000 0s; off C - 0s; off D - 0s; send A B 20s; off A - 0s; split B - 0s; " +
		strings.Repeat("skip A 7d 2s; ", 5) + "skip A 6d 2s; on A - 2s; flash A B 2s; skip A 1d 2s; skip A 3d 2s; meet A - 0s; expect A 30s 0s",
	"back from leave": "ntp A B 0s; rate A 64000 0s; off D - 0s; group A D 20s; say A - 5s; say C - 5s; off C - 0s; " +
		strings.Repeat("skip A 173h 10s; say A - 5s; ", 7) + "split C - 0s; on C - 2s; flash C - 2s; meet A - 0s; urgent A 30s 0s; expect A 2m 0s",
	"damaged key":               "rate A 64000 0s; split A - 0s; restart A - 0s; send A B 0s; sector A - 0s; flash A B 2s; meet A - 0s; urgent A 30s 0s; expect A 2m 0s",
	"restore unheard":           "ntp A - 0s; rate A 64000 0s; send A B 20s; backup B - 0s; send A B 20s; off A - 0s; restore B - 0s; login B - 20s; skip A 8d 5s; on A - 0s; expect A 2m 0s",
	"failing card":              "ntp A - 0s; rate A 64000 0s" + strings.Repeat("; restart B - 0s; login B - 20s; send A B 5s; journal B - 0s; login B - 0s; expect A 2m 2m", 3),
	"archive restored":          "ntp A - 0s; archive A - 70s; backup E - 0s; send A B 20s; restore E - 0s; send A B 5s; login E - 30s; send A B 0s",
	"receipt on a full disk":    "rate A 64000 0s; send A B 20s; away B - 0s; logout B - 0s; flash A B 2s; fill A floor 0s; login B - 10s; mend A - 0s; receipts A 2m 0s",
	"receipt expired":           "ntp A - 0s; rate A 64000 0s; group A D 20s; say A - 20s; away C - 0s; logout C - 0s; say A - 5s; off A - 0s; login C - 45s; skip A 8d 5s; on A - 0s; receipts A 2m 0s",
	"unseen, node lost":         "send A C 20s; away C - 0s; send A C 0s; photo A C 20s; wreck C - 0s; newkey C A 0s; back C - 0s; expect A 2m 0s",
	"unseen, reset":             "preset A standard 0s; send A C 20s; away C - 0s; flash A C 20s; newkey C A 20s",
	"unseen, recovery sheet":    "away C - 0s; send A C 20s; wreck C - 0s; sheet C B 0s; back C - 0s; expect A 2m 0s",
	"restored beside a new key": "group B - 20s; backup D - 0s; say B - 5s; say C - 20s; newkey A A 20s; restore D - 2s; login D - 20s",
	"restored in a full unit":   "preset A standard 0s; rate A 64000 0s; tak A - 70s; located A - 0s; backup B - 0s; flash A B 0s; send C G 20s; restore B - 0s; on B - 0s; urgent A 30s 0s; expect A 2m 0s",
	"expired reset":             "ntp A - 0s; off B - 0s; split A - 0s; newkey C A 20s; skip A 65d 2s; send C D 0s; send D C 0s",
	"late recovery sheet":       "ntp A - 0s; skip A 125d 2s; wreck C - 0s; sheet C B 0s; send A C 0s",
	"power cut after a reset":   "send A C 2s; restart C - 2s; newkey C A 20s; journal C - 0s; login C - 2s",
	"saved before a long stop":  "ntp A CD 0s; ban A atak 2s; group B - 20s; leave C - 0s; save B - 20s; skip A 31d 20s; return C - 2s",
	"expired room":              "ntp A - 0s; split C - 0s; group B - 2s; skip A 31d 2s",
	"subscription expired":      "ntp A - 0s; nobattery C D 0s; split C D 0s; core A D 70s; send A C 20s; leave C - 0s; skip A 4d 20s; on C - 2s; return C - 0s; flash A C 0s; urgent A 30s 0s",
	"restored owner":            "backup A - 0s; group A - 6m; restore A - 0s",
	"power cuts in one minute":  "send C D 2s; journal D - 0s; login D - 2s; send C D 10s; journal D - 0s; login D - 10s; send C D 2s; journal D - 0s; login D - 10s",
	"burn receipt lost":         "away C - 0s; burn A C 20s; split C - 0s; back C - 2s; back C - 10s; wreck C - 0s; sheet C B 5s; send A C 0s; settle A - 2s; back C - 2s",
	"recovered, sender revoked": "group A - 20s; say D - 20s; wreck C - 0s; say D - 20s; revoke D A 20s; sheet C B 0s",
	"erased, restored":          "backup B - 0s; burn A B 70s; send A B 5s; recall A - 5s; brief A B 3m; restore B - 0s; login B - 3m",
}
