package marti

import "slices"

// Mission starts the path of the calls about one mission.
const Mission = "/Marti/api/missions/{name}"

// A Call describes an endpoint. The lists of parameters are separated by spaces.
type Call struct {
	Pattern string
	// Applied lists the parameters that take effect. One that has a single value is written
	// name=kind. The kind is text, bool, int, float, or lower-case choices such as kml|kmz.
	Applied string
	// NoEffect lists parameters that apps always send, and that change neither stored data nor its audience.
	NoEffect string
	Refused  string // parameters that get status 400
}

// Find returns the call with a pattern.
func Find(pattern string) (Call, bool) {
	i := slices.IndexFunc(Calls, func(c Call) bool { return c.Pattern == pattern })
	if i < 0 {
		return Call{}, false
	}
	return Calls[i], true
}

// Parameters that several calls share.
const (
	span          = "secago=int start=text end=text"
	sorted        = "sortBy=callsign|uid direction=ascending|descending"
	paged         = "page=int limit=int"
	upload        = "name filename hash tool=text groups keyword keywords mimetype uid expiration=int remarks latitude=float longitude=float altitude=float missionName downloadPath"
	uploadRefused = "permissions contacts pluginClassName"
	search        = "name filename keyword keywords mimetype remarks uid hash tool mission startTime=text submissionDateTime=text stopTime=text endTime=text"
	searchRefused = "bbox box circle minAltitude maxAltitude primaryKey permissions"
	properties    = "group description chatRoom baseLayer bbox boundingPolygon path classification tool password defaultRole=text expiration=int inviteOnly=bool allowDupe=bool"
	export        = "uid=text groups secago=int startTime=text endTime=text format=kml|kmz"
	exportLayout  = "interval multiTrackThreshold extendedData optimizeExport"
)

// Calls lists the endpoints of the HTTPS port, with the parameters that TAK Server 5.7 has for them.
var Calls = []Call{
	{Pattern: "GET /Marti/api/version"},
	{Pattern: "GET /Marti/api/version/config"},
	{Pattern: "GET /Marti/api/clientEndPoints", Applied: "secAgo=int showCurrentlyConnectedClients=bool group", NoEffect: "showMostRecentOnly"},
	{Pattern: "GET /Marti/api/contacts/all", Applied: sorted, NoEffect: "noFederates"},
	{Pattern: "GET /Marti/api/subscriptions/all", Applied: sorted + " " + paged},
	{Pattern: "GET /Marti/api/groups/all", Applied: "sendLatestSA=bool", NoEffect: "useCache"},
	{Pattern: "PUT /Marti/api/groups/active", Applied: "clientUid"},
	{Pattern: "PUT /Marti/api/groups/activebits", Applied: "clientUid"},
	{Pattern: "GET /Marti/api/groups/groupCacheEnabled"},
	{Pattern: "GET /Marti/api/device/profile/connection", Applied: "clientUid syncSecago"},
	{Pattern: "GET /Marti/api/device/profile/tool/{tool}", NoEffect: "clientUid syncSecago"},
	{Pattern: "GET /Marti/api/tiles/{map}/{z}/{x}/{y}"},

	{Pattern: "GET /files/api/config"},
	{Pattern: "GET /Marti/files/api/config"},
	{Pattern: "GET /Marti/sync/missionquery", Applied: "hash=text"},
	{Pattern: "POST /Marti/sync/missionupload", Applied: upload, Refused: uploadRefused},
	{Pattern: "POST /Marti/sync/upload", Applied: upload, Refused: uploadRefused},
	{Pattern: "GET /Marti/sync/content", Applied: "hash=text uid=text offset=int length=int"},
	{Pattern: "GET /Marti/sync/search", Applied: search, Refused: searchRefused},
	{Pattern: "GET /Marti/api/sync/search", Applied: search, Refused: searchRefused},
	{Pattern: "GET /Marti/sync/{hash}/metadata"},
	{Pattern: "PUT /Marti/api/sync/metadata/{hash}/{what}", Applied: "expiration=int"},
	{Pattern: "DELETE /Marti/sync/delete", Applied: "hash=text", Refused: "primaryKey"},
	{Pattern: "GET /Marti/api/files/metadata", Applied: "name mission missionPackage=bool " + paged, Refused: "sort ascending"},
	{Pattern: "GET /Marti/api/files/metadata/count", Applied: "mission missionPackage=bool"},
	{Pattern: "GET /Marti/api/files/{hash}"},
	{Pattern: "DELETE /Marti/api/files/{hash}"},

	{Pattern: "GET /Marti/vcm"},
	{Pattern: "POST /Marti/vcm", Applied: "action=add group"},
	{Pattern: "GET /Marti/api/video", Applied: "protocol=text"},
	{Pattern: "POST /Marti/api/video", Applied: "group"},
	{Pattern: "GET /Marti/api/video/{uid}"},
	{Pattern: "PUT /Marti/api/video/{uid}"},
	{Pattern: "DELETE /Marti/api/video/{uid}"},

	{Pattern: "GET /Marti/api/cot"},
	{Pattern: "POST /Marti/api/cot"},
	{Pattern: "GET /Marti/api/cot/xml/{uid}"},
	{Pattern: "GET /Marti/api/cot/xml/{uid}/all", Applied: span},
	{Pattern: "GET /Marti/api/cot/sa", Applied: span + " left=float bottom=float right=float top=float isFiltered=bool"},
	{Pattern: "/Marti/ExportMissionKML", Applied: export, NoEffect: exportLayout},
	{Pattern: "GET /Marti/TracksKML", Applied: export, NoEffect: exportLayout},

	{Pattern: "GET /Marti/api/missions", Applied: "tool=text passwordProtected=bool defaultRole=bool"},
	{Pattern: "GET /Marti/api/missions/invitations", NoEffect: "clientUid"},
	{Pattern: "GET /Marti/api/missions/all/invitations", NoEffect: "clientUid"},
	{Pattern: "POST /Marti/api/missions/logs/entries"},
	{Pattern: "PUT /Marti/api/missions/logs/entries"},
	{Pattern: "GET /Marti/api/missions/logs/entries/*"},
	{Pattern: "DELETE /Marti/api/missions/logs/entries/*"},
	{Pattern: "GET " + Mission, Applied: "changes=bool logs=bool " + span},
	{Pattern: "PUT " + Mission, Applied: properties, NoEffect: "allowGroupChange"},
	{Pattern: "POST " + Mission, Applied: properties, NoEffect: "allowGroupChange"},
	{Pattern: "DELETE " + Mission, Applied: "deepDelete=bool"},
	{Pattern: "PUT " + Mission + "/password", Applied: "password"},
	{Pattern: "DELETE " + Mission + "/password"},
	{Pattern: "PUT " + Mission + "/expiration", Applied: "expiration=int"},
	{Pattern: "GET " + Mission + "/token"},
	{Pattern: "PUT " + Mission + "/keywords"},
	{Pattern: "DELETE " + Mission + "/keywords"},
	{Pattern: "DELETE " + Mission + "/keywords/*"},
	{Pattern: "GET " + Mission + "/parent"},
	{Pattern: "PUT " + Mission + "/parent/*"},
	{Pattern: "PUT " + Mission + "/parent/guid/*"},
	{Pattern: "DELETE " + Mission + "/parent"},
	{Pattern: "GET " + Mission + "/children"},
	{Pattern: "PUT " + Mission + "/subscription", Applied: "uid=text topic=text " + span},
	{Pattern: "GET " + Mission + "/subscription", Applied: "uid=text"},
	{Pattern: "DELETE " + Mission + "/subscription", Applied: "uid=text topic=text disconnectOnly=bool"},
	{Pattern: "GET " + Mission + "/subscriptions"},
	{Pattern: "GET " + Mission + "/subscriptions/roles"},
	{Pattern: "GET " + Mission + "/contacts"},
	{Pattern: "GET " + Mission + "/role"},
	{Pattern: "PUT " + Mission + "/role", Applied: "username=text clientUid=text role=text"},
	{Pattern: "POST " + Mission + "/invite", Applied: "contacts"},
	{Pattern: "PUT " + Mission + "/invite/*/*", Applied: "role=text"},
	{Pattern: "DELETE " + Mission + "/invite/*/*"},
	{Pattern: "GET " + Mission + "/invitations"},
	{Pattern: "PUT " + Mission + "/contents"},
	{Pattern: "DELETE " + Mission + "/contents", Applied: "hash=text uid=text"},
	{Pattern: "PUT " + Mission + "/contents/missionpackage"},
	{Pattern: "PUT " + Mission + "/uid/*/keywords"},
	{Pattern: "DELETE " + Mission + "/uid/*/keywords"},
	{Pattern: "PUT " + Mission + "/content/*/keywords"},
	{Pattern: "DELETE " + Mission + "/content/*/keywords"},
	{Pattern: "GET " + Mission + "/changes", Applied: span, NoEffect: "squashed"},
	{Pattern: "GET " + Mission + "/cot", Applied: "path=text"},
	{Pattern: "GET " + Mission + "/kml", Applied: "download=bool"},
	{Pattern: "GET " + Mission + "/archive"},
	{Pattern: "GET " + Mission + "/log", Applied: span},
	{Pattern: "GET " + Mission + "/layers"},
	{Pattern: "GET " + Mission + "/layers/*"},
	{Pattern: "PUT " + Mission + "/layers", Applied: "uid=text name=text type=text parentUid=text afterUid=text"},
	{Pattern: "DELETE " + Mission + "/layers", Applied: "uid"},
	{Pattern: "PUT " + Mission + "/layers/*/name", Applied: "name=text"},
	{Pattern: "PUT " + Mission + "/layers/*/position", Applied: "afterUid=text"},
	{Pattern: "PUT " + Mission + "/layers/parent", Applied: "layerUid parentUid=text afterUid=text"},
}
