package cot

import "strings"

// words is the dictionary of the compact form: each entry is encoded as its index, in one byte. The
// list is part of the format and must never change.
var words = strings.Split(""+
	"|0|0.0|1|1.0|-1|3|3.0|4.0|360|true|false|9999999.0|9999999|999999|???|Undefined|access|qos|opex|caveat|releasableTo|"+
	"h-e|m-g|m-p|m-f|h-g-i-g-o|a-f-G|a-h-G|a-n-G|a-u-G|a-f-G-U-C|a-f-G-U-C-I|a-f-A|a-h-A|"+
	"b-m-p-s-m|b-m-p-s-p-i|b-m-p-w|b-m-p-c|b-m-p-w-GOTO|b-m-r|b-r-f-h-c|b-i-x-i|b-a-o-tbl|b-a-o-pan|b-a-o-opn|b-a-o-c|b-a-g|"+
	"u-d-f|u-d-f-m|u-d-r|u-d-c-c|u-d-c-e|u-d-p|u-rb-a|b-x-KmlStyle|"+
	"contact|callsign|link|uid|type|relation|p-p|c|point|remarks|production_time|parent_callsign|archive|status|readiness|battery|"+
	"usericon|iconsetpath|color|argb|value|strokeColor|strokeWeight|strokeStyle|solid|fillColor|labels_on|tog|enabled|"+
	"precisionlocation|altsrc|geopointsrc|GPS|USER|DTED0|DTED1|DTED2|SRTM1|creator|time|height|height_unit|unit|meters|"+
	"shape|ellipse|major|minor|angle|polyline|vertex|closed|lat|lon|hae|Style|LineStyle|PolyStyle|width|line|"+
	"link_attr|planningmethod|method|prefix|stroke|direction|routetype|order|Infil|Exfil|Driving|Walking|Vehicle|On Foot|Primary|Secondary|CP|SP|TGT|"+
	"Ascending Check Points|__routeinfo|__navcues|__navcue|trigger|mode|id|voice|text|"+
	"emergency|911 Alert|Ring The Bell|In Contact|Troops In Contact|Geo-fence Breached|Custom|"+
	"_medevac_|title|casevac|freq|urgent|priority|routine|equipment_none|hoist|extraction_equipment|ventilator|litter|ambulatory|security|"+
	"hlz_marking|us_military|us_civilian|nonus_military|nonus_civilian|epw|child|terrain_none|terrain_slope|terrain_rough|terrain_loose|obstacles|"+
	"zone_prot_selection|medline_remarks|zMistsMap|zMist|"+
	"track|speed|course|range|bearing|inclination|rangeUnits|bearingUnits|northRef|sensor|fov|azimuth|__video|url|attachment_list|hashes|"+
	"__geofence|__shapeExtras|cpvis|editable|__group|name|role|_flow-tags_|source|"+
	"-65536|-16711936|-16776961|-256|-16711681|-65281|-35072|-16777216|16777215|-1761607681|"+
	"COT_MAPPING_2525B/a-f/a-f-G|COT_MAPPING_2525B/a-h/a-h-G|COT_MAPPING_2525B/a-n/a-n-G|COT_MAPPING_2525B/a-u/a-u-G|"+
	strings.Join(prefixes, "|"), "|")

// prefixes are the words that longer values begin with.
var prefixes = []string{"ANDROID-", "OUTRIDER-", "COT_MAPPING_2525B/", "COT_MAPPING_2525C/", "COT_MAPPING_SPOTMAP/b-m-p-s-m/"}

var wordNumbers = func() map[string]byte {
	m := make(map[string]byte, len(words))
	for i, w := range words {
		m[w] = byte(i)
	}
	return m
}()
