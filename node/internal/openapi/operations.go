package openapi

import (
	"outrider/node/api/conferences"
	"outrider/node/api/picture"
	"outrider/node/api/wire"
	"outrider/node/folder"
	"outrider/node/internal/invitation"
)

// An operation says what the route table does not know about a route.
type operation struct {
	summary string
	query   string // names of parameters, separated by spaces
	in, out any    // a value of the body's type, a media type, fields, or nil for no body
	status  int    // of success; by default 200, or 204 without a body
	also    int    // a second status of success, with the same body unless it is 204
	partial any    // the body of a 200 that reports on an unfinished upload
	once    bool   // takes an Idempotency-Key
}

// media is the type of a body that is not JSON.
type media string

const (
	binary      media = "application/octet-stream"
	eventStream media = "text/event-stream"
	sdp         media = "application/sdp"
	anyMedia    media = "*/*" // a parameter chooses it
)

// fields describes an object that has no named type. The key "" embeds a struct.
type fields map[string]any

// operations has one line for each route, in order of paths.
var operations = map[string]operation{
	"DELETE /v1/accounts/{who}/credentials":      {summary: "Sign a user out on this node", out: wire.Credentials{}},
	"GET /v1/accounts/{who}/credentials":         {summary: "List a user's credentials", out: wire.Credentials{}},
	"DELETE /v1/accounts/{who}/credentials/{id}": {summary: "End a user's credential", out: wire.Credentials{}},

	"GET /v1/admin/cards/{node}":    {summary: "Get the card that a node has reported", out: wire.ReportedCard{}},
	"GET /v1/admin/links":           {summary: "List config links", out: wire.ConfigLinks{}},
	"POST /v1/admin/links":          {summary: "Create a config link", in: wire.NewConfigLink{}, out: wire.ConfigLink{}, status: 201},
	"POST /v1/admin/list":           {summary: "Preview a list of people", in: wire.AdminAct{}, out: wire.ReadList{}},
	"GET /v1/admin/locks":           {summary: "List addresses locked out of the admin page", out: wire.AdminLocks{}},
	"POST /v1/admin/locks/end":      {summary: "End all lockouts", in: wire.AdminAct{}},
	"POST /v1/admin/lost":           {summary: "Revoke a lost node or device", in: wire.Loss{}, out: wire.LossReport{}},
	"POST /v1/admin/qr":             {summary: "Draw a link as a QR code", in: wire.AdminAct{}, out: wire.DrawnLink{}},
	"GET /v1/admin/record":          {summary: "Read the audit log", out: wire.AdminRecord{}, query: "before limit"},
	"POST /v1/admin/resume":         {summary: "End suspensions and lockouts", in: wire.Suspension{}, out: wire.Suspended{}},
	"POST /v1/admin/revocations":    {summary: "Revoke several users or nodes", in: wire.AdminAct{}, out: wire.RevokedMany{}},
	"GET /v1/admin/second":          {summary: "Get the state of 2FA", out: wire.SecondFactor{}},
	"POST /v1/admin/second/begin":   {summary: "Start setting up 2FA", in: wire.AdminAct{}, out: wire.NewSecond{}},
	"POST /v1/admin/second/confirm": {summary: "Turn 2FA on", in: wire.AdminAct{}, out: wire.NewSecond{}},
	"POST /v1/admin/second/end":     {summary: "Turn 2FA off", in: wire.AdminAct{}},
	"DELETE /v1/admin/session":      {summary: "Log out of the admin page"},
	"GET /v1/admin/session":         {summary: "Get the admin's session", out: wire.AdminSession{}},
	"POST /v1/admin/session":        {summary: "Log in to the admin page", in: wire.AdminAct{}, out: wire.AdminSession{}},
	"POST /v1/admin/signout":        {summary: "Sign a user out on every node", in: wire.AdminAct{}, out: wire.SignedOut{}},
	"POST /v1/admin/suspend":        {summary: "Suspend users", in: wire.Suspension{}, out: wire.Suspended{}},
	"GET /v1/admin/tokens":          {summary: "List admin tokens", out: wire.AdminTokens{}},
	"POST /v1/admin/tokens":         {summary: "Create an admin token", in: wire.AdminAct{}, out: wire.AdminToken{}},
	"POST /v1/admin/tokens/revoke":  {summary: "Revoke an admin token", in: wire.AdminAct{}},

	"GET /v1/alerts": {summary: "List unread urgent messages", out: wire.Messages{}},

	"POST /v1/apps": {summary: "Create the token of a phone app", in: wire.NewApp{}, out: wire.APIToken{}, status: 201},

	"GET /v1/archive":          {summary: "Get the state of archiving", out: wire.Archive{}},
	"POST /v1/archive/done":    {summary: "Confirm archived records", in: wire.ArchiveDone{}, out: wire.Signature{}, also: 204},
	"GET /v1/archive/logbook":  {summary: "List network events to archive", query: "network", out: wire.Logbook{}},
	"POST /v1/archive/logbook": {summary: "Confirm archived network events", in: wire.LogbookDone{}, out: wire.Signature{}, also: 204},
	"GET /v1/archive/queue":    {summary: "List records to archive", query: "limit folder", out: wire.ArchiveQueue{}},

	"PUT /v1/atak/bridge":          {summary: "Turn the TAK bridge on or off", in: wire.TAKBridge{}, out: wire.TAKBridge{}},
	"GET /v1/atak/clients":         {summary: "List TAK certificates", out: wire.TAKClients{}},
	"POST /v1/atak/clients":        {summary: "Create a TAK connection package", in: wire.NewTAKClient{}, status: 201, out: media("application/zip")},
	"DELETE /v1/atak/clients/{id}": {summary: "Revoke a TAK certificate"},
	"GET /v1/atak/devices":         {summary: "List your TAK certificates", out: wire.TAKDevices{}},
	"POST /v1/atak/devices":        {summary: "Create your TAK connection package", out: wire.TAKPackage{}, in: wire.NewTAKClient{}},
	"POST /v1/atak/devices/invite": {summary: "Create your TAK enrolment password", out: wire.TAKInvitation{}, in: wire.NewTAKClient{}},
	"GET /v1/atak/devices/trust":   {summary: "Download the TAK trust package", query: "layout", out: media("application/zip")},
	"DELETE /v1/atak/devices/{id}": {summary: "Revoke your TAK certificate"},
	"PUT /v1/atak/gateway":         {summary: "Set the user of TAK feeds", out: wire.TAKClient{}, in: wire.NewTAKClient{}},
	"POST /v1/atak/invitations":    {summary: "Create a TAK enrolment password", out: wire.TAKInvitation{}, in: wire.NewTAKClient{}},

	"POST /v1/bundles":        {summary: "Submit a raw bundle", query: "tag precedence lifetime_min", out: wire.BundleID{}, status: 201, in: binary},
	"GET /v1/bundles/arrived": {summary: "Stream the raw bundles of a tag", query: "tag", out: eventStream},

	"GET /v1/calls":              {summary: "List your calls", out: wire.Calls{}},
	"POST /v1/calls":             {summary: "Call a user", in: wire.NewCall{}, out: wire.Call{}, status: 201},
	"POST /v1/calls/{id}/answer": {summary: "Answer a call", in: wire.CallAnswer{}, out: wire.Call{}},
	"POST /v1/calls/{id}/end":    {summary: "End a call", in: wire.CallEnd{}, out: wire.Call{}},
	"POST /v1/calls/{id}/key":    {summary: "Reveal the caller's key", in: wire.CallKey{}, out: wire.Call{}},
	"POST /v1/calls/{id}/media":  {summary: "Connect a call's media", in: wire.MediaOffer{}, out: wire.MediaAnswer{}},

	"GET /v1/cameras":                          {summary: "List cameras", out: wire.Cameras{}},
	"POST /v1/cameras":                         {summary: "Add a camera", in: wire.NewCamera{}, status: 201, out: wire.CameraTokens{}},
	"DELETE /v1/cameras/{name}":                {summary: "Remove a camera"},
	"OPTIONS /v1/cameras/{name}/sessions/{id}": {summary: "CORS preflight", status: 200},
	"GET /v1/cameras/{name}/sessions/{id}":     {summary: "Check a camera session"},
	"DELETE /v1/cameras/{name}/sessions/{id}":  {summary: "End a camera session", status: 200},
	"PATCH /v1/cameras/{name}/sessions/{id}":   {summary: "Send ICE candidates", in: media("application/trickle-ice-sdpfrag")},
	"POST /v1/cameras/{name}/watch":            {summary: "Watch a camera", in: wire.MediaOffer{}, out: wire.MediaAnswer{}},
	"GET /v1/cameras/{name}/whep":              {summary: "Check a viewing token"},
	"OPTIONS /v1/cameras/{name}/whep":          {summary: "CORS preflight", status: 200},
	"POST /v1/cameras/{name}/whep":             {summary: "Play by WHEP", in: sdp, out: sdp, status: 201},
	"GET /v1/cameras/{name}/whip":              {summary: "Check a publishing token"},
	"OPTIONS /v1/cameras/{name}/whip":          {summary: "CORS preflight", status: 200},
	"POST /v1/cameras/{name}/whip":             {summary: "Publish by WHIP", in: sdp, out: sdp, status: 201},

	"GET /v1/carry":         {summary: "Get the parameters for a USB drive", out: wire.CarryTerms{}},
	"POST /v1/carry":        {summary: "Upgrade to a link with a USB drive", status: 101},
	"POST /v1/carry/result": {summary: "Report the result of a USB sync", in: wire.CarryResult{}},
	"POST /v1/carry/root":   {summary: "Supply the network's root record", in: binary},

	"POST /v1/clock/confirm": {summary: "Confirm the node's clock", in: wire.ClockConfirmation{}, out: wire.ClockConfirmation{}},

	"GET /v1/radios":           {summary: "List packet radios", out: wire.Radios{}},
	"POST /v1/radios":          {summary: "Add a packet radio", in: wire.RadioSettings{}, out: wire.Radio{}},
	"PUT /v1/radios/{name}":    {summary: "Change a packet radio", in: wire.RadioSettings{}, out: wire.Radio{}},
	"DELETE /v1/radios/{name}": {summary: "Remove a packet radio"},
	"GET /v1/silence":          {summary: "Show radio silence", out: wire.Silences{}},
	"POST /v1/silence":         {summary: "Begin radio silence", in: wire.Silence{}, out: wire.Silences{}},
	"POST /v1/silence/end":     {summary: "End radio silence", in: wire.SilenceEnd{}, out: wire.Silences{}},

	"GET /v1/radio-bridges":           {summary: "List Meshtastic bridges", out: wire.RadioBridges{}},
	"PUT /v1/radio-bridges/{name}":    {summary: "Start a Meshtastic bridge", out: wire.RadioBridge{}},
	"DELETE /v1/radio-bridges/{name}": {summary: "Stop a Meshtastic bridge"},

	"POST /v1/codes":        {summary: "Create a setup code", in: wire.NewCode{}, out: wire.Code{}, status: 201},
	"POST /v1/codes/check":  {summary: "Check a setup code", in: wire.GivenCode{}, out: wire.CodeInfo{}},
	"POST /v1/codes/redeem": {summary: "Set a password with a setup code", in: wire.RedeemedCode{}, out: wire.Session{}, status: 201},

	"POST /v1/conferences":                               {summary: "Start a conference", in: fields{"to": "", "in": "", "broadcast": false, "video": false}, out: wire.Message{}},
	"POST /v1/conferences/{id}/seats":                    {summary: "Join a conference", in: fields{"": conferences.Doing{}, "message": "", "key": ""}, out: conferences.Joined{}},
	"DELETE /v1/conferences/{id}/seats/{seat}":           {summary: "Leave a conference"},
	"GET /v1/conferences/{id}/seats/{seat}":              {summary: "Wait for conference updates", query: "after", out: conferences.News{}},
	"PUT /v1/conferences/{id}/seats/{seat}":              {summary: "Set your state in a conference", in: fields{"": conferences.Doing{}, "hidden": false}},
	"POST /v1/conferences/{id}/seats/{seat}/boxes":       {summary: "Send keys to participants", in: fields{"boxes": []conferences.Box{}}},
	"POST /v1/conferences/{id}/seats/{seat}/invitations": {summary: "Invite to a conference", in: fields{"to": ""}},
	"POST /v1/conferences/{id}/seats/{seat}/media":       {summary: "Connect a conference's media", in: wire.MediaOffer{}, out: wire.MediaAnswer{}},
	"POST /v1/conferences/{id}/seats/{seat}/orders":      {summary: "Moderate a conference", in: fields{"verb": "", "user": ""}},
	"POST /v1/config-links/apply":                        {summary: "Apply a config link", in: wire.GivenConfig{}, out: wire.OpenedLink{}},
	"POST /v1/config-links/read":                         {summary: "Preview a config link", in: wire.GivenConfig{}, out: wire.OpenedLink{}},
	"GET /v1/configs":                                    {summary: "List issued policies", out: wire.IssuedConfigs{}},
	"POST /v1/configs":                                   {summary: "Issue a policy", in: wire.NewConfig{}, out: wire.IssuedConfig{}, status: 201, also: 200},
	"POST /v1/configs/apply":                             {summary: "Apply a policy link", in: wire.GivenConfig{}, out: wire.OpenedConfig{}},
	"POST /v1/configs/read":                              {summary: "Preview a policy link", in: wire.GivenConfig{}, out: wire.OpenedConfig{}},
	"GET /v1/configs/switches":                           {summary: "List policy options", out: wire.SwitchTable{}},
	"GET /v1/contacts":                                   {summary: "List contacts with other nodes", out: wire.Contacts{}},
	"GET /v1/conversations":                              {summary: "List conversations", out: wire.Conversations{}},
	"GET /v1/conversations/{id}/messages":                {summary: "List a conversation's messages", query: "before after around at limit", out: wire.Window{}},

	"GET /v1/core":       {summary: "Get the state of the core connection", out: wire.Core{}},
	"POST /v1/core/sync": {summary: "Sync with the core", in: wire.CoreSync{}, out: wire.Core{}},

	"DELETE /v1/credentials":      {summary: "Sign out on this node", out: wire.Credentials{}},
	"GET /v1/credentials":         {summary: "List your credentials", out: wire.Credentials{}},
	"DELETE /v1/credentials/{id}": {summary: "End a credential, such as an API token", out: wire.Credentials{}},

	"GET /v1/days": {summary: "List the days that have messages", query: "in to tz", out: wire.Days{}},

	"GET /v1/docs": {summary: "Read this reference", out: media("text/html")},

	"GET /v1/drawer":            {summary: "List saved files", out: wire.Drawer{}, query: "to in"},
	"POST /v1/drawer/files":     {summary: "Upload a saved file", out: wire.Entry{}, status: 201, query: "to in folder name", in: binary},
	"GET /v1/drawer/files/{id}": {summary: "Download a saved file", query: "to in", out: binary},
	"POST /v1/drawer/folder":    {summary: "Move a folder of saved files", in: wire.DrawerChange{}},
	"POST /v1/drawer/keep":      {summary: "Choose whether to keep saved files on this node", in: wire.DrawerChange{}},
	"POST /v1/drawer/move":      {summary: "Move a saved file", in: wire.DrawerChange{}, out: wire.Entry{}},
	"POST /v1/drawer/remove":    {summary: "Remove a saved file", in: wire.DrawerChange{}},
	"POST /v1/drawer/save":      {summary: "Save a message's file", in: wire.DrawerChange{}, out: wire.Entry{}},
	"GET /v1/drawer/search":     {summary: "Search saved files", query: "q to in", out: wire.Entries{}},

	"POST /v1/empty": {summary: "Clear a conversation", in: wire.Whom{}, out: wire.Emptied{}},

	"GET /v1/events":          {summary: "Stream live events", out: eventStream},
	"GET /v1/events/messages": {summary: "List received messages by durable cursor", query: "after limit wait_s", out: wire.Arrivals{}},

	"GET /v1/export": {summary: "Export a conversation", query: "in to tz format lang", out: anyMedia},

	"GET /v1/failures": {summary: "List undeliverable messages", out: wire.Messages{}},

	"GET /v1/federation":         {summary: "List federation agreements", out: wire.Agreements{}},
	"POST /v1/federation/accept": {summary: "Accept a federation offer", in: wire.AgreementTerms{}, out: wire.AgreementPaper{}},
	"POST /v1/federation/offer":  {summary: "Offer federation", in: wire.AgreementTerms{}, out: wire.AgreementPaper{}},
	"POST /v1/federation/part":   {summary: "End a federation agreement", in: wire.AgreementTerms{}, out: wire.Agreement{}},

	"GET /v1/files":                {summary: "List messages with files", query: "before limit", out: wire.MessagePage{}},
	"POST /v1/files":               {summary: "Send a file", query: "to in name precedence ttl_s burn_s whole screenshot way hours upload size", in: binary, out: fields{"": wire.Message{}, "folder": folder.Report{}}, status: 201, once: true},
	"GET /v1/files/{id}":           {summary: "Download a file", query: "as wait", out: anyMedia},
	"GET /v1/files/{id}/transfer":  {summary: "Get a transfer's schedule", out: wire.Transfer{}},
	"POST /v1/files/{id}/transfer": {summary: "Change a transfer's schedule", in: wire.Steering{}, out: wire.Transfer{}},

	"GET /v1/health": {summary: "Get the node's health", out: wire.Health{}},

	"GET /v1/event-log": {summary: "Get the event log", out: wire.EventLog{}},
	"GET /v1/usage":     {summary: "Get usage statistics", out: wire.Usage{}},

	"POST /v1/invitations/accept": {summary: "Accept an invitation", in: invitation.Request{}, out: wire.Session{}, status: 201},

	"GET /v1/keep": {summary: "Get the key for browser storage", out: wire.Keep{}},

	"POST /v1/link-preview":      {summary: "Preview a web link", in: wire.LinkPreview{}, out: wire.LinkPreview{}},
	"GET /v1/linking":            {summary: "Get the progress of linking", out: wire.LinkStatus{}},
	"POST /v1/linking/code":      {summary: "Create a code to link another node", out: wire.LinkCode{}},
	"POST /v1/linking/redeem":    {summary: "Link an account to this node", in: wire.LinkRequest{}, out: wire.Session{}, status: 201},
	"GET /v1/links":              {summary: "List links to other nodes", out: wire.Links{}},
	"POST /v1/links/{node}/down": {summary: "Block a node", out: wire.Gate{}},
	"POST /v1/links/{node}/up":   {summary: "Unblock a node", out: wire.Gate{}},

	"GET /v1/locations":               {summary: "List the positions of others", out: wire.Messages{}},
	"POST /v1/locations":              {summary: "Send a position", in: wire.NewLocation{}, out: wire.Message{}, status: 201, once: true},
	"DELETE /v1/locations/live":       {summary: "Stop sharing your position", out: wire.Stopped{}, query: "to in"},
	"GET /v1/locations/live":          {summary: "List your live shares", out: wire.Shares{}},
	"POST /v1/locations/live":         {summary: "Share your live position", in: wire.NewShare{}, out: wire.Share{}, status: 201},
	"PUT /v1/locations/live/position": {summary: "Update your live position", in: wire.Moved{}},
	"POST /v1/lock":                   {summary: "Lock your keys", out: wire.Locked{}},
	"POST /v1/lock/all":               {summary: "Lock the keys of all users", out: wire.Locked{}},
	"GET /v1/login":                   {summary: "Get the content of the login screen", out: wire.LoginScreen{}},
	"GET /v1/login/logo":              {summary: "Get the logo of the login screen", out: media("image/png")},

	"GET /v1/maps":           {summary: "List map files", out: wire.Maps{}},
	"DELETE /v1/maps/{name}": {summary: "Remove a map file", query: "upload"},
	"GET /v1/maps/{name}":    {summary: "Download a map file", query: "message", out: binary, also: 206},
	"POST /v1/maps/{name}":   {summary: "Add a map file", query: "fits upload message size at", in: binary, out: wire.Map{}, status: 201, also: 204, partial: wire.MapUpload{}},

	"GET /v1/marks":  {summary: "List conversation flags", out: wire.AllMarked{}},
	"POST /v1/marks": {summary: "Change a conversation's flags", in: wire.MarkChange{}, out: wire.Marked{}},

	"POST /v1/messages":                  {summary: "Send a text", in: wire.NewText{}, out: wire.Message{}, status: 201, once: true},
	"DELETE /v1/messages/{id}":           {summary: "Delete a message on this node"},
	"GET /v1/messages/{id}":              {summary: "Get a message", out: wire.Message{}},
	"POST /v1/messages/{id}/acknowledge": {summary: "Acknowledge a message", out: wire.Message{}},
	"POST /v1/messages/{id}/again":       {summary: "Ask again for acknowledgements", out: wire.Messages{}, once: true},
	"POST /v1/messages/{id}/dismiss":     {summary: "Dismiss a delivery failure", out: wire.Message{}},
	"POST /v1/messages/{id}/edit":        {summary: "Edit a message", in: wire.NewWords{}, out: wire.Message{}},
	"POST /v1/messages/{id}/forward":     {summary: "Forward a message", in: wire.Forwarding{}, out: wire.Message{}, status: 201, once: true},
	"POST /v1/messages/{id}/react":       {summary: "React to a message", in: wire.NewReaction{}, out: wire.Message{}},
	"POST /v1/messages/{id}/read":        {summary: "Mark a message as read", out: wire.Message{}},
	"POST /v1/messages/{id}/recall":      {summary: "Recall a message", out: wire.Message{}},
	"POST /v1/messages/{id}/retry":       {summary: "Retry a message", out: wire.Message{}},
	"POST /v1/messages/{id}/star":        {summary: "Star a message", in: wire.NewStar{}, out: wire.Message{}},
	"GET /v1/messages/{id}/why":          {summary: "Explain a message's state", out: wire.Why{}},

	"GET /v1/network":                    {summary: "Get the network", out: wire.Network{}},
	"POST /v1/network/admin/lock":        {summary: "Lock the admin key", in: wire.AdminCall{}, out: wire.AdminKey{}},
	"POST /v1/network/admin/unlock":      {summary: "Unlock the admin key", in: wire.AdminCall{}, out: wire.AdminKey{}},
	"GET /v1/network/admins":             {summary: "List admins", out: wire.Admins{}},
	"POST /v1/network/admins":            {summary: "Add an admin", in: wire.NewAdmin{}, out: wire.Admin{}},
	"POST /v1/network/admins/remove":     {summary: "Remove an admin", in: wire.AdminRemoval{}, out: wire.RemovedAdmin{}},
	"GET /v1/network/enrolments":         {summary: "List pending enrolments", out: wire.Enrolments{}},
	"POST /v1/network/enrolments/accept": {summary: "Accept enrolments", in: wire.AdminCall{}, out: wire.Admitted{}, status: 201},
	"POST /v1/network/enrolments/refuse": {summary: "Refuse an enrolment", in: wire.AdminCall{}, out: wire.Revoked{}, status: 201},
	"POST /v1/network/join":              {summary: "Join a network", in: wire.Join{}, out: wire.Joined{}, status: 201},
	"GET /v1/network/people":             {summary: "List the network's users", out: wire.Roll{}},
	"POST /v1/network/renew":             {summary: "Renew certificates", in: wire.AdminCall{}, out: wire.Admitted{}, status: 201},
	"POST /v1/network/revocations":       {summary: "Revoke a user or node", in: wire.AdminCall{}, out: wire.Revoked{}, status: 201},
	"POST /v1/network/sheet":             {summary: "Get the network's recovery phrase", in: wire.NetworkSheet{}, out: wire.NetworkSheet{}},
	"POST /v1/network/sheet/confirm":     {summary: "Confirm the network's recovery phrase", in: wire.NetworkSheet{}, out: wire.NetworkSheet{}},
	"POST /v1/network/teams":             {summary: "Create a team's join link", in: wire.NewTeam{}, out: wire.TeamLink{}},
	"POST /v1/network/users":             {summary: "Add a user", in: wire.NewUser{}, out: wire.AddedUser{}, status: 201},
	"POST /v1/network/users/batch":       {summary: "Invite several users", in: wire.NewUsers{}, out: wire.AddedUsers{}, status: 201},

	"GET /v1/nodes":           {summary: "List all nodes", out: wire.Nodes{}},
	"POST /v1/nodes/ask":      {summary: "Ask nodes to report", in: wire.NodesCall{}, out: wire.Nodes{}},
	"POST /v1/nodes/name":     {summary: "Name a node", in: wire.NodesCall{}, out: wire.Nodes{}},
	"GET /v1/nodes/pulse":     {summary: "Check this node's liveness", out: wire.Pulse{}},
	"POST /v1/nodes/settings": {summary: "Push settings to nodes", in: wire.NodesCall{}, out: wire.Nodes{}},

	"GET /v1/ntfy/{topics}/auth": {summary: "Check an ntfy topic", out: fields{"success": true}},
	"GET /v1/ntfy/{topics}/json": {summary: "Stream alerts to ntfy", query: "poll since", out: media("application/x-ndjson")},
	"GET /v1/ntfy/{topics}/ws":   {summary: "Stream alerts to ntfy by WebSocket", query: "poll since", status: 101},

	"GET /v1/objects":         {summary: "List map objects", query: "kind", out: wire.Objects{}},
	"DELETE /v1/objects/{id}": {summary: "Remove a map object"},
	"PUT /v1/objects/{id}":    {summary: "Create or change a map object", in: wire.Object{}, out: wire.Object{}},

	"GET /v1/openapi.json": {summary: "Get the OpenAPI description", out: map[string]any{}},

	"POST /v1/owntracks/{token}": {summary: "Report a position from OwnTracks", in: anyMedia, out: []string{}},

	"GET /v1/page":             {summary: "Get the web app's addresses", out: wire.Page{}},
	"POST /v1/page/ca":         {summary: "Offer the web app's CA for download", in: wire.OpenCA{}, out: wire.Page{}},
	"POST /v1/page/network-ca": {summary: "Use the network's CA", in: wire.UseNetworkCA{}, out: wire.Page{}},

	"POST /v1/password": {summary: "Change your password", in: wire.NewPassword{}},

	"GET /v1/peers":              {summary: "List known peers", out: wire.Peers{}},
	"POST /v1/peers/{node}/ping": {summary: "Ping a peer", out: wire.Ping{}},

	"POST /v1/petitions/read": {summary: "Preview a room's request for a moderator", in: wire.GivenPetition{}, out: wire.Petition{}},
	"POST /v1/petitions/sign": {summary: "Approve a room's request for a moderator", in: wire.GivenPetition{}, out: wire.Petition{}},

	"POST /v1/photos": {summary: "Send a photo or video", query: "to in name precedence ttl_s burn_s size preview screenshot", out: wire.SentPhoto{}, status: 201, once: true, in: binary},

	"GET /v1/picture": {summary: "Export the shared map", query: "format since until", out: anyMedia},

	"GET /v1/policy": {summary: "Get the policy in force", out: wire.Policy{}},

	"GET /v1/position": {summary: "Get the node's position", out: wire.Position{}},

	"POST /v1/read": {summary: "Mark messages as read", in: wire.Reading{}, out: wire.Changed{}},

	"POST /v1/recovery":         {summary: "Create your recovery phrase", in: wire.Password{}, out: wire.Sheet{}},
	"POST /v1/recovery/restore": {summary: "Restore an account by recovery phrase", in: wire.Restore{}, out: wire.Session{}, status: 201},

	"GET /v1/rooms":                 {summary: "List groups and rooms", out: wire.Rooms{}},
	"POST /v1/rooms":                {summary: "Create a group or room", in: wire.NewRoom{}, out: wire.Room{}, status: 201, once: true},
	"POST /v1/rooms/accept":         {summary: "Apply an admin's approval to a room", in: wire.GivenRoomLink{}, out: wire.Room{}},
	"POST /v1/rooms/join":           {summary: "Join a room by link", in: wire.GivenRoomLink{}, out: wire.Room{}},
	"GET /v1/rooms/security-groups": {summary: "List security groups", out: wire.SecurityGroups{}},
	"GET /v1/rooms/{in}":            {summary: "Get a room", out: wire.Room{}},
	"POST /v1/rooms/{in}/add":       {summary: "Add members", in: wire.RoomPeople{}, out: wire.Room{}},
	"POST /v1/rooms/{in}/delete":    {summary: "Delete a room", out: wire.Room{}},
	"POST /v1/rooms/{in}/leave":     {summary: "Leave a room", out: wire.Room{}},
	"POST /v1/rooms/{in}/link":      {summary: "Create a room link", in: wire.NewRoomLink{}, out: wire.RoomLink{}, status: 201},
	"GET /v1/rooms/{in}/net":        {summary: "Open the push-to-talk WebSocket", status: 101},
	"POST /v1/rooms/{in}/petition":  {summary: "Ask an admin for a moderator", in: wire.RoomPeople{}, out: wire.GivenRoomLink{}},
	"POST /v1/rooms/{in}/refuse":    {summary: "Refuse requests to join", in: wire.RoomPeople{}, out: wire.Room{}},
	"POST /v1/rooms/{in}/remove":    {summary: "Remove members", in: wire.RoomPeople{}, out: wire.Room{}},
	"POST /v1/rooms/{in}/revoke":    {summary: "Revoke a room link", in: wire.RevokedRoomLink{}, out: wire.Room{}},
	"POST /v1/rooms/{in}/role":      {summary: "Set members' roles", in: wire.RoomPeople{}, out: wire.Room{}},
	"POST /v1/rooms/{in}/settings":  {summary: "Change a room's settings", in: wire.RoomSettings{}, out: wire.Room{}},

	"GET /v1/search": {summary: "Search messages", query: "q in to limit before", out: wire.Found{}},

	"DELETE /v1/session":    {summary: "Log out"},
	"GET /v1/session":       {summary: "Get your session", out: wire.Session{}},
	"POST /v1/session":      {summary: "Log in", in: wire.Login{}, out: wire.Session{}, status: 201},
	"POST /v1/session/lock": {summary: "Lock a browser's session"},

	"DELETE /v1/session/remember": {summary: "Forget this browser"},
	"POST /v1/session/remember":   {summary: "Keep a browser's session across restarts", in: wire.Password{}},

	"POST /v1/sso/begin":  {summary: "Start a single sign-on", in: fields{}, out: wire.SignOn{}},
	"POST /v1/sso/check":  {summary: "Ask whom the identity provider has confirmed", in: wire.SignOnStep{}, out: wire.SignedOn{}},
	"POST /v1/sso/finish": {summary: "Enrol or log in after a single sign-on", in: wire.SignOnStep{}, out: wire.Session{}, status: 201},

	"GET /v1/starred": {summary: "List starred messages", out: wire.Messages{}},
	"GET /v1/status":  {summary: "Get the node's status", out: wire.Status{}},

	"POST /v1/tokens": {summary: "Create an API token", in: wire.NewAPIToken{}, out: wire.APIToken{}, status: 201},

	"POST /v1/traccar/{token}": {summary: "Report a position from Traccar Client", in: anyMedia, out: []string{}},

	"GET /v1/tracks": {summary: "List tracks", out: picture.Tracks{}, query: "since until"},

	"POST /v1/fetched": {summary: "Confirm that this client holds messages", in: wire.Fetched{}},
	"POST /v1/typing":  {summary: "Send a typing indicator", in: wire.Types{}},

	"POST /v1/updates":            {summary: "Offer an update", in: wire.NodesCall{}, out: wire.Nodes{}},
	"POST /v1/updates/programs":   {summary: "Upload a binary", out: wire.Program{}, in: binary},
	"POST /v1/updates/start":      {summary: "Start a rollout", in: wire.NodesCall{}, out: wire.Nodes{}},
	"POST /v1/updates/stop":       {summary: "Stop a rollout", in: wire.NodesCall{}, out: wire.Nodes{}},
	"POST /v1/updates/undo":       {summary: "Roll back an update", in: wire.NodesCall{}, out: wire.Nodes{}},
	"POST /v1/updates/approve":    {summary: "Add a second signature", in: wire.NodesCall{}, out: wire.Nodes{}},
	"POST /v1/updates/signatures": {summary: "Set how many signatures code needs", in: wire.NodesCall{}, out: wire.Nodes{}},

	"DELETE /v1/uploads/{name}": {summary: "Cancel an upload", query: "size"},
	"GET /v1/uploads/{name}":    {summary: "Get an upload's progress", query: "size at", out: wire.Upload{}},
	"POST /v1/uploads/{name}":   {summary: "Append to an upload", query: "size at", out: wire.Upload{}, in: binary},

	"GET /v1/users":               {summary: "List users", out: wire.Users{}},
	"POST /v1/users/{id}/key":     {summary: "Verify a user's key", in: wire.Trust{}, out: wire.User{}},
	"POST /v1/users/{id}/verify":  {summary: "Send a step of key verification", in: wire.VerifyStep{}, out: wire.Message{}, status: 201, once: true},
	"POST /v1/users/{id}/release": {summary: "Release a user's held messages", out: wire.Released{}},

	"DELETE /v1/watch": {summary: "End the watch"},
	"PUT /v1/watch":    {summary: "Stay on watch, and list alerts without content", out: wire.Watch{}},

	"PUT /v1/watch/emergency/{id}": {summary: "Raise an emergency, also from a locked page on watch", in: wire.NewEmergency{}},
}
