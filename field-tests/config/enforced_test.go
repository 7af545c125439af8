package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/offline/policy"
)

// A proof is a test that shows a switch to hold at some doors. The end is "own" for the
// node of whom the switch rules, and "far" for another node that gets what such a user sent.
type proof struct{ end, doors, test string }

var doors = []string{"page", "command", "api", "atak", "calls", "chat", "link", "stick", "core"} // chat is what all others lead into

const (
	users   = "node/chat/users "
	atOwn   = "field-tests/config TestSendersNodeRefusesAtCommandAndAPI"
	byWays  = "field-tests/config TestReadersNodeWithholdsByEveryWay"
	onPage  = "field-tests/browser/rules TestPoliciesOnThePage"
	forTAK  = "field-tests/atak TestF01L02SwitchesHoldForTAKClients"
	inCalls = "media/conference TestC04PolicyRoomAndRevocationHoldInMidCall"
)

// carried are the proofs of a switch about what people send to each other.
func carried(more ...proof) []proof {
	return append(more, proof{"own", "command api", atOwn}, proof{"far", "link stick core", byWays})
}

// proofs has a row for each switch. One that has no far end says why.
var proofs = map[string]struct {
	list   []proof
	oneEnd string
}{
	"files":    {list: carried(proof{"own", "page", "field-tests/browser TestF03ForbiddenIsDisabled"}, proof{"far", "atak", "atak TestL02PolicyIsSaid"}, proof{"far", "chat", users + "TestF03StaleSenderIsStopped"})},
	"location": {list: carried(proof{"own", "page", "field-tests/browser TestF03ForbiddenIsDisabled"}, proof{"own", "atak", "atak TestL02PolicyIsSaid"}, proof{"far", "chat", users + "TestL02ReceiverSeesNoPosition"})},
	"max-file": {list: carried(proof{"own", "page", onPage}, proof{"own", "atak", forTAK}, proof{"far", "chat", users + "TestF01LargeFileIsWithheld"})},
	"map":      {list: carried(proof{"own", "page", onPage}, proof{"own", "atak", forTAK}, proof{"far", "chat", users + "TestL02MapIsOff"})},
	"guests":   {list: carried(proof{"own", "calls chat", users + "TestA13GuestsAreOff"}, proof{"far", "calls chat", users + "TestA13GuestsAreOff"}, proof{"far", "calls", "media/conference TestAGuestGivesWayToWhomGuestsAreOffFor"})},

	"max-lifetime":   {list: carried(proof{"own", "page", onPage}, proof{"far", "chat", users + "TestM07LifetimeOfAGroup"})},
	"bots":           {list: []proof{{"own", "api", "field-tests/config TestA12A28BotAnswersByTheAPI"}, {"far", "chat", users + "TestM15BotGetsWhatMentionsIt"}}},
	"bots-read":      {list: both("chat", users+"TestM15BotGetsWhatMentionsIt")},
	"typing":         {list: both("chat", users+"TestM13SignsOfTypingAreForTheConversationAlone")},
	"last-seen":      {list: append(both("chat", users+"TestM19LastSeen"), proof{"own", "page command", onPage})},
	"read-receipts":  {list: both("chat", users+"TestM14ReadReceiptsFollowThePolicy")},
	"archive-absent": {list: []proof{{"own", "api", "field-tests/week TestPolicyRefusesWithoutTheArchive"}}, oneEnd: "a recipient cannot tell when the keys expired at the sender, and keeps a copy for the archive instead"},
	"compact":        {list: both("chat", users+"TestWhoGetsTheCompactForm")},
	"atak":           {list: both("atak", "node/tak TestTheSwitchHoldsOnBothEnds")},
	"tag":            {list: both("page", onPage)},
	"other-networks": {list: both("command link", "field-tests/federation TestN01TwoUnitsJoinHandsAndPart")},
	"audio":          {list: append(both("calls", inCalls), proof{"own", "api", atOwn}, proof{"far", "page calls", "field-tests/browser/ptt TestWhoHearsANet"})},
	"video": {list: append(both("calls", inCalls), proof{"own", "calls", "media/rtc TestC04RightsHoldAtTheNodeAndChangeInMidCall"},
		proof{"own", "page", "field-tests/browser/cameras TestCameraIsWatchedOnThePage"})},
	"keep-tracks":   {list: []proof{{"far", "chat", users + "TestAPolicyKeepsTracksLongerThanTheirPositions"}}, oneEnd: "it rules what others keep"},
	"tcp-only":      {list: []proof{{"own", "calls", "media/rtc TestC05TCPOnlyInMidCall"}, {"own", "page", "field-tests/calls TestC04C05PolicyInMidCall"}}, oneEnd: "it rules the way from a browser to its node"},
	"core-via":      {list: []proof{{"own", "core", "field-tests/core TestP06P08PolicyBringsPinAndRoutes"}}, oneEnd: "it rules the way from a node to the core"},
	"core-pins":     {list: []proof{{"own", "core", "field-tests/core TestP06P08PolicyBringsPinAndRoutes"}}, oneEnd: "it rules the way from a node to the core"},
	"core-by-proxy": {list: []proof{{"own", "core", "field-tests/core TestN03P08TheCoreThroughProxies"}}, oneEnd: "it rules the way from a node to the core"},
	"tak-callsign":  {list: inProfile, oneEnd: ownClient},
	"tak-team":      {list: inProfile, oneEnd: ownClient},
	"tak-role":      {list: inProfile, oneEnd: ownClient},
	"tak-channel":   {list: inProfile, oneEnd: ownClient},
	"tak-pref":      {list: inProfile, oneEnd: ownClient},
	"tak-maps":      {list: inProfile, oneEnd: ownClient},
	"keep-days":     {list: []proof{{"own", "chat", users + "TestPoliciesBindADrawer"}}, oneEnd: "it rules what the user keeps"},
	"previews":      {list: []proof{{"own", "page", "field-tests/browser/frame TestM18NotificationsShowWhatIsAllowed"}}, oneEnd: shownOnly},
	"preview-types": {list: []proof{{"own", "page", onPage}, {"own", "chat", users + "TestM17FileOutsideTheListIsOnlyDownloaded"}}, oneEnd: shownOnly},
	"links":         {list: []proof{{"own", "page", onPage}}, oneEnd: shownOnly},
	"form":          {list: []proof{{"own", "page command api", "field-tests/browser/reports TestReports"}}, oneEnd: "a report carries its labels, so its readers need no form"},
	"must-act":      {list: both("command link", "field-tests/config TestAReportAsksOnlyThoseWhoMustAct")},
	"link-previews": {list: []proof{{"own", "page command api", onPage}}, oneEnd: "it rules what the writer's node fetches"},
	"quick-answer":  {list: []proof{{"own", "page", onPage}}, oneEnd: shownOnly},

	"password-length":  {list: []proof{{"own", "api", "node TestA16PasswordRules"}}, oneEnd: ownLogin},
	"password-classes": {list: []proof{{"own", "api", "node TestA16PasswordRules"}}, oneEnd: ownLogin},
	"password-change":  {list: []proof{{"own", "api", "node TestA16PasswordRules"}}, oneEnd: ownLogin},
	"lockout-after":    {list: []proof{{"own", "api", "node TestA16WrongPasswordsLockAndErase"}}, oneEnd: ownLogin},
	"erase-after":      {list: []proof{{"own", "api", "node TestA16WrongPasswordsLockAndErase"}}, oneEnd: ownLogin},
	"require-lock":     {list: []proof{{"own", "command", "field-tests/capture TestPolicyRequiresALock"}}, oneEnd: "it rules the disk of the user's node"},
	"may-operate":      {list: []proof{{"own", "api", "node TestThisNodeNeedsThePolicyAndASession"}}, oneEnd: "it rules the equipment of the user's node"},
	"may-erase":        {list: []proof{{"own", "api", "field-tests/capture TestErasingNeedsPolicyPasswordAndConfirmation"}}, oneEnd: "it rules the disk of the user's node"},
	"hardened":         {list: []proof{{"own", "api", "node TestHardenedTokensReachNoMailOrKeys"}}, oneEnd: ownLogin},
	"release-key":      {list: []proof{{"own", "command", "field-tests/fleet TestPinnedReleaseKey"}}, oneEnd: "it rules what an admin's node signs"},
	"sso-provider":     {list: []proof{{"own", "api", "node TestA15SingleSignOnWithOfflineGrace"}}, oneEnd: ownLogin},
	"sso-grace":        {list: []proof{{"own", "api", "node TestA15SingleSignOnWithOfflineGrace"}}, oneEnd: ownLogin},
	"reauthenticate":   {list: []proof{{"own", "page", "field-tests/browser/admin TestA15A17A18TheLoginScreen"}}, oneEnd: ownLogin},
	"login-text":       {list: []proof{{"own", "page", "field-tests/browser/admin TestA15A17A18TheLoginScreen"}}, oneEnd: ownLogin},
	"login-logo":       {list: []proof{{"own", "page", "field-tests/browser/admin TestA15A17A18TheLoginScreen"}}, oneEnd: ownLogin},

	"watch":             {list: []proof{{"own", "api", "node TestLockedWatchReachesNoContent"}}, oneEnd: ownLogin},
	"remember-browsers": {list: []proof{{"own", "api", "node TestWhatEndsARememberedBrowser"}}, oneEnd: ownLogin},
	"offline-chats":     {list: []proof{{"own", "page", "field-tests/browser/keep TestWhatErasesThePhonesStore"}}, oneEnd: "it rules what the user keeps"},
	"offline-plain":     {list: []proof{{"own", "page", "field-tests/browser/keep TestWhatErasesThePhonesStore"}}, oneEnd: "it rules what the user keeps"},
	"visits":            {list: []proof{{"own", "api", "node TestAVisitorGetsADeviceThatExpiresAndNoKey"}}, oneEnd: ownLogin},
	"confirm-within":    {list: []proof{{"own", "api", "node TestObligationsLastUntilSettled"}}, oneEnd: shownOnly},
	"phone-apps":        {list: []proof{{"own", "api", "node TestPhoneAppTokensAreNarrowAndRevocable"}}, oneEnd: ownLogin},

	"tak-emergencies": {list: []proof{{"far", "command atak", "field-tests/atak/feeds TestEmergenciesAtHeadquarters"}}, oneEnd: "it rules what a gateway forwards"},
	"tak-gateway":     {list: append(both("command atak", "field-tests/atak/feeds TestHeadquarters"), proof{"far", "atak", "atak/internal/hq TestOnlyInformedMembersDataLeaves"})},
	"meshtastic-bridge": {list: append(both("chat", users+"TestOnlyWhoKnowsOfTheBridgeWritesPublicTexts"), proof{"own", "page", onPage},
		proof{"far", "command", "field-tests/radios TestBridgeToAPlainChannel"})},
}

var inProfile = []proof{{"own", "command atak", "field-tests/atak TestAPolicyLinkConfiguresTheDevice"}}

const ownClient = "it configures the user's own TAK client"

const ownLogin = "it rules the login at the user's node"

const shownOnly = "it rules what the user's screen shows"

func both(doors, test string) []proof { return []proof{{"own", doors, test}, {"far", doors, test}} }

// A switch that nothing enforces is not offered.
func TestEverySwitchIsEnforcedOnBothEnds(t *testing.T) {
	root, err := scenario.Root()
	if err != nil {
		t.Fatal(err)
	}
	if len(proofs) != len(policy.Table) {
		t.Errorf("%d switches have proofs, and %d are offered", len(proofs), len(policy.Table))
	}
	for _, s := range policy.Table {
		row, ends := proofs[s.Name], map[string]bool{}
		for _, p := range row.list {
			ends[p.end] = true
			if slices.ContainsFunc(strings.Fields(p.doors), func(d string) bool { return !slices.Contains(doors, d) }) || !exists(root, p.test) {
				t.Errorf("%s: there is no test %s, or no door %s", s.Name, p.test, p.doors)
			}
		}
		if want := map[bool]int{true: 2, false: 1}[row.oneEnd == ""]; len(ends) != want {
			t.Errorf("%s is shown to hold at %d ends, not %d: enforce it and name the test here, or take it out of policy.Table", s.Name, len(ends), want)
		}
		run := func(a act) bool { return a.name == s.Name }
		if slices.Contains(row.list, carried()[1]) && s.Name != "max-lifetime" && !slices.ContainsFunc(slices.Concat(rounds...), run) {
			t.Errorf("%s is in none of the rounds that try each way", s.Name)
		}
	}
}

func exists(root, test string) bool {
	dir, name, _ := strings.Cut(test, " ")
	files, _ := filepath.Glob(filepath.Join(root, dir, "*_test.go"))
	return slices.ContainsFunc(files, func(file string) bool {
		source, _ := os.ReadFile(file)
		return strings.Contains(string(source), "\nfunc "+name+"(")
	})
}
