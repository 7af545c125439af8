# Outrider. The two commands for a newcomer are `make run` (no root) and
# `make test` (as root it installs what it lacks). `make help` lists the rest.

GO      ?= go
BENCH   ?= .
RUNS    ?= 1
SEEDS   ?= 1000
FUZZ    ?= 2000x
KILLS   ?= 60
WEEK_HOURS ?= 4
SHAKE   ?= ./mesh/cla/... ./node/... ./store/... ./offline/... ./atak/... ./media/...
FIELD_FUZZ_S ?= 300
PREFIX  ?= /usr/local
VERSION ?= $(shell sh .ci/version)

# Checkouts in different folders share what the compiler has made.
export GOFLAGS := $(strip $(GOFLAGS) -trimpath)
# As in a release, so that tests and tools compile nothing a second time.
export CGO_ENABLED := 0
export GO
# Under make, no test skips itself as under a plain go test.
export OUTRIDER_HARNESS := 1

# The same sources and the same Go give the same bytes, wherever they lie.
BUILD = CGO_ENABLED=0 $(GO) build -trimpath -buildvcs=false -ldflags "-s -w -buildid= -X main.version=$(VERSION)"
DEB   = GO='$(GO)' VERSION='$(VERSION)' bash .ci/deb
STAGE = @sh .ci/stage
TEST  = sh .ci/test
# The tests of the stage that is being made, and a short run of their fuzz targets.
# The timeout only ends a hang: a background stage may have to wait for the whole foreground.
SUITE = env OUTRIDER_FUZZ=$(FUZZ) $(TEST) -timeout 70m $$(sh .ci/packages $@)

.PHONY: build install uninstall run test gate test-all check setup help field field-short bench headlines figures screenshots soak shake \
	release vulnerabilities packages source-bundle clean go programs fmt vet arm staticcheck page repo released quick stories unit race fuzz fips sim weeks plain \
	demonstration scenario processes kills browser realtime attack lan artifacts boards debian

build: go
	@mkdir -p bin
	$(BUILD) -o bin/outrider ./node/outrider

# Under sudo, install what the user has built: root may have no Go.
install: $(if $(and $(SUDO_USER),$(wildcard bin/outrider)),,build)
	@PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' sh .ci/install program bin/outrider

uninstall:
	@PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' sh .ci/install remove

# The servers of a core (outrider core dev), as go.mod pins them.
bin/nats-server: go.mod
	@mkdir -p bin
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags "-s -w" -o bin/nats-server github.com/nats-io/nats-server/v2
	@touch $@

help:
	@echo 'make                build bin/outrider'
	@echo 'make install        install the program below PREFIX (/usr/local); make uninstall removes it'
	@echo 'make run            build, then show a unit at work in the browser until Ctrl-C; DEMO=-v prints every event'
	@echo 'make test           the quick tests of all packages; after a change, only those that it affects'
	@echo 'make gate           what CI runs (.ci/run): make test, linters, released names, and a few stories with whole nodes'
	@echo 'make test-all       all stages, about 80 minutes (also: make field-short); field-tests/README.md lists them, each a target of its own'
	@echo 'make check          the stages of test-all that start no node process'
	@echo 'make bench BENCH=x  Go benchmarks whose name matches x, such as Contact or Idle/lan; RUNS=5 | sh .ci/median for medians'
	@echo 'make field          all field tests, hours: also every race test, crowds on one wire, updates of the service, voice over radios'
	@echo 'make headlines      measure the figures of the README again and record them; ROWS="lora file" for some'
	@echo 'make figures FROM=f record the output of make bench in FIGURES.md'
	@echo 'make screenshots    retake the pictures of README and handbook'
	@echo 'make soak SEEDS=n   the simulation over n seeds'
	@echo 'make shake SHAKE=p  the tests of packages p with goroutines stopped at random, RUNS times: finds what fails by chance'
	@echo 'make release        static binaries and .deb packages for amd64, arm64 and armv7 (armhf), with SBOMs and checksums, in bin/release; SIGNING_KEY=f signs them'
	@echo 'make vulnerabilities  before a release: govulncheck, which needs its online database or a copy in GOVULNDB'
	@echo 'make source-bundle  an archive that builds without any network, in bin'
	@echo 'make clean          remove bin'

# Before anything else: is there a Go, and is it new enough? One line if not.
go:
	@GO='$(GO)' sh .ci/go-check

run: go
	@echo 'Building Outrider. The first build takes a few minutes.'
	@$(MAKE) -s build bin/nats-server
	@$(GO) build -buildvcs=false -ldflags "-s -w" -o bin/demo ./field-tests/demo
	@exec bin/demo -bin bin/outrider $(DEMO)

setup: go
	$(STAGE) set-up sh .ci/setup $(SCOPE)

# Compiled before any test's deadline runs.
programs: go
	$(STAGE) programs sh -c 'sh .ci/released-modules && $(GO) list -export ./node/outrider >/dev/null && make -s bin/nats-server'

# The tiers. In each, the compiler, the analysers and the simulations trade memory for time.
test gate check test-all: export GOGC := 400

test: go
	@rm -rf bin/logs && sh .ci/stage set-up sh .ci/setup test
	@bash .ci/stages 'quick' ''

# What .ci/run runs. It goes on after a failure of make test, and its summary lists both.
gate: go
	@$(MAKE) --no-print-directory test; tested=$$?; \
	$(MAKE) -s -j setup programs SCOPE=gate && \
	SHORT=-short FUZZ= bash .ci/stages 'stories' 'fmt vet page repo released staticcheck' && exit $$tested

# The browsers come last, when the background has least to do.
test-all: go
	@rm -rf bin/logs && $(MAKE) -s -j setup programs
	@bash .ci/stages 'race boards unit weeks+debian realtime processes+browser' 'fmt sim fips artifacts vet page released staticcheck repo' attack

field-short: test-all

# The part of test-all that starts no node process.
check: go
	@rm -rf bin/logs && $(MAKE) -s setup programs
	@bash .ci/stages 'unit race' 'fmt vet staticcheck page repo released arm fips sim'

# The short form of unit. Go's test cache skips the packages that no change affects.
quick: go
	$(STAGE) $@ env OUTRIDER_TEST_CACHE=1 $(TEST) -short -timeout 30m -p 5 $$(sh .ci/packages unit)

# The short form of the stages with whole nodes.
stories: programs
	$(STAGE) $@ env KILLS=10 MODEL_SEEDS=2 $(TEST) -timeout 30m -p 3 \
		-run "^($$(awk '/^\./ { print $$2 }' .ci/stories | paste -sd '|'))\$$" $$(awk '/^\./ && !seen[$$1]++ { print $$1 }' .ci/stories)

fmt:
	$(STAGE) $@ sh .ci/format

vet: go
	$(STAGE) $@ $(GO) vet -tags field ./...

arm: go
	$(STAGE) $@ env GOARCH=arm GOARM=7 $(GO) build -o /dev/null ./node/outrider

staticcheck: go
	$(STAGE) $@ sh .ci/staticcheck

# New JavaScript, linted and typed.
page:
	$(STAGE) $@ sh .ci/page/check

# The stage released compares exported names and routes with each release. For commands
# and flags, TestReleasedCommands in node/outrider does so in make test.
repo released weeks: go
	$(STAGE) $@ $(SUITE) $(SHORT)

sim: go
	$(STAGE) $@ env SIM_SEEDS=120 $(SUITE)

# Tests mostly wait, so more packages run at once than there are processors.
unit: programs
	$(STAGE) $@ $(SUITE) -p 5 -shuffle=on

processes: programs
	$(STAGE) $@ env KILLS=$(KILLS) $(SUITE) -p 4

browser: programs
	$(STAGE) $@ $(SUITE) -p 2 -parallel 2

# Speech and video need the processor on time; floods and crowds take all of it.
realtime attack lan: programs
	$(STAGE) $@ $(SUITE) -p 1

race: programs
	$(STAGE) $@ sh .ci/race

fuzz: go
	$(STAGE) $@ sh .ci/fuzz $(FUZZ) 1

# go build, go vet and go test as a newcomer runs them, and the Go client on other systems.
plain: go
	$(STAGE) $@ env -u CGO_ENABLED -u GOFLAGS sh .ci/plain

# The validated module and the crypto packages, strictly and as shipped.
FIPS = GOFIPS140=v1.0.0 $(TEST) -timeout 40m ./mesh/identity ./mesh/envelope/...
fips: go
	$(STAGE) fips env GODEBUG=fips140=only $(FIPS)
	$(STAGE) fips-module env GODEBUG=fips140=on $(FIPS)

artifacts: go
	$(STAGE) $@ make --no-print-directory release

boards: programs
	$(STAGE) $@ $(TEST) -tags field -timeout 40m -run ThreeBoards ./field-tests/scenario

debian: programs
	$(STAGE) $@ $(TEST) -timeout 40m -v -run 'InstallUpgrade|FirstMessage|BoxedNode' ./field-tests/install

# Parts of processes, and its other name.
demonstration: programs
	$(STAGE) $@ $(TEST) -timeout 15m -run '^TestDemonstration$$' ./field-tests/demo

kills: programs
	$(STAGE) $@ env KILLS=$(KILLS) $(TEST) -parallel 3 -timeout 40m ./field-tests/faults

scenario: processes

# New long tests go here. The summary fails if a stage has.
field: go
	-@$(MAKE) --no-print-directory -k test-all lan
	-@$(MAKE) --no-print-directory plain
	-$(STAGE) field-race sh .ci/race all
	-$(STAGE) field-attack env ATTACK=long $(TEST) -timeout 0 ./field-tests/attack
	-$(STAGE) field-kills env KILLS=1000 $(TEST) -timeout 0 ./field-tests/faults/...
	-$(STAGE) field-rooms env ROOM_SEEDS=10000 MUTANTS=all $(TEST) -timeout 0 ./mesh/envelope/room ./field-tests/mutants
	-$(STAGE) field-room-splits env ROOM_SEEDS=1000 $(TEST) -timeout 0 -run RoomsUnderSplits ./node/chat/users
	-$(STAGE) field-saved env SAVED_FILES=5000 $(TEST) -timeout 0 -v -run CostsTheSameAmongMany ./node/chat/users
	-$(STAGE) field-battalion env ROOM_DAY=full $(TEST) -timeout 0 -v -run DayOfABattalion ./node/chat/users
	-$(STAGE) field-day $(TEST) -tags field -timeout 0 -v -run DayOfA ./field-tests/rooms
	-$(STAGE) field-undo $(TEST) -tags field -timeout 0 -v -run UndoOnThirty ./field-tests/fleet
	-$(STAGE) field-spreadsheet $(TEST) -tags field -run Spreadsheet ./offline/compliance/export
	-$(STAGE) field-damage env OUTRIDER_DAMAGE=all $(TEST) -timeout 0 -run DamageTable ./node
	-$(STAGE) field-fuzz sh .ci/fuzz $(FIELD_FUZZ_S)s
	-$(STAGE) field-sim env SIM_SEEDS=2000 $(TEST) -timeout 0 ./field-tests/sim/...
	-$(STAGE) field-weeks env WEEK_HOURS=$(WEEK_HOURS) $(TEST) -timeout 0 -v -run TestWeeks ./field-tests/week
	-$(STAGE) field-model env MODEL_SEEDS=2000 $(TEST) -timeout 0 -run TestModel ./field-tests/week
	-$(STAGE) field-lora env LORA_HOURS=24 $(TEST) -timeout 0 -v -run TestSquadOnLoRa ./field-tests/week
	-$(STAGE) field-exercise env EXERCISE=all $(TEST) -timeout 0 -v -run TestExercise ./field-tests/week
	-$(STAGE) field-radio-seeds env RADIO_SEEDS=300 $(TEST) -timeout 0 -run 'TestRadioSeeds|EveryThinRadio' ./field-tests/week ./node/internal/transport/radio
	-$(STAGE) field-net-seeds env NET_SEEDS=300 COMPANY=all PATH_FIRST=0 PATH_SEEDS=100 $(TEST) -timeout 0 -v -run 'TestNetSeeds|TestCompany|TestPathSeeds' ./field-tests/week
	-$(STAGE) field-exercise-processes $(TEST) -tags field -timeout 0 -v ./field-tests/exercise
	-$(STAGE) field-lan env OUTRIDER_LAN=100 $(TEST) -timeout 0 -v ./field-tests/lan
	-$(STAGE) field-longhaul $(TEST) -tags field -v ./field-tests/longhaul
	-$(STAGE) field-radios $(TEST) -tags field -timeout 0 -v -run Minutes ./field-tests/radios
	-$(STAGE) field-moving sh -c 'sh .ci/setup ns3 && MOVING_SEEDS=3 $(TEST) -tags field -timeout 0 -parallel 3 -v -skip TestDrive ./field-tests/moving'
	-$(STAGE) field-drive sh -c 'sh .ci/setup ns3 && MOVING_SEEDS=2 $(TEST) -tags field -timeout 0 -parallel 6 -v -run TestDrive ./field-tests/moving'
	-$(STAGE) field-boards $(TEST) -tags field -timeout 0 -v ./field-tests/scenario/...
	-$(STAGE) field-sim-boards $(TEST) -tags field -timeout 0 -run SameLogOnAllBoards ./field-tests/sim
	-$(STAGE) field-sim-large $(TEST) -tags field -timeout 0 -v -run LargeForces ./mesh/sim
	-$(STAGE) field-memory $(TEST) -tags field -timeout 0 -v ./field-tests/smallboard
	-$(STAGE) field-sticks $(TEST) -tags field -timeout 0 -v -run EveryFileSystem ./field-tests/carry
	-$(STAGE) field-folders $(TEST) -tags field -v -run RealFilesystems ./node/folder
	-$(STAGE) field-install sh -c 'sh .ci/setup images && $(TEST) -tags field -timeout 0 -v ./field-tests/install/...'
	-$(STAGE) field-browsers sh -c 'sh .ci/setup browsers && $(TEST) -tags field -timeout 20m -v ./field-tests/browser/engines'
	-$(STAGE) field-page-times env PAGE_TIMES=1 $(TEST) -timeout 20m -v -run OpenWithinASecond ./field-tests/browser/tour
	-$(STAGE) field-calls $(TEST) -tags field -timeout 0 -v -run 'Firefox|PhoneComesBack|Browser|Team' ./field-tests/calls
	-$(STAGE) field-modems sh -c 'sh .ci/setup radios && $(TEST) -tags field -timeout 30m -parallel 5 -v -run "Direwolf|RealTime" ./node/internal/transport/modem ./field-tests/modems/nodes'
	-$(STAGE) field-cameras $(TEST) -tags field -v -run 'FFmpeg|GStreamer' ./field-tests/browser/cameras
	-$(STAGE) field-rtsp $(TEST) -tags field -v -run RTSP ./field-tests/live
	-$(STAGE) field-live $(TEST) -tags field -timeout 0 -v -run Voice ./field-tests/live
	-$(STAGE) field-logins $(GO) test -run '^$$' -bench Logins -benchtime 1x -timeout 0 ./field-tests/bench
	-$(STAGE) field-bundle env FIELD=long $(TEST) -timeout 0 -run Bundle ./field-tests/repo
	@grep -ah '^VOID' bin/logs/field-moving.log bin/logs/field-drive.log || true
	@sh .ci/stage --summary

# Only packages that have such a benchmark are compiled.
bench: go
	@packages=$$($(GO) run ./field-tests/bench/find '$(BENCH)') && sh .ci/setup bench $$packages >&2 && echo "commit: $$(sh .ci/commit)" && set -x && \
	$(GO) test -run '^$$' -bench '$(BENCH)' -count $(RUNS) -timeout 0 $$packages

headlines: setup
	sh .ci/headlines $(ROWS)

figures: go
	$(GO) run ./field-tests/bench/figures $(FROM)

screenshots: programs
	HANDBOOK_PICTURES=$(CURDIR)/node/handbook/pictures $(GO) test -count=1 -run HandbookPictures ./field-tests/browser/tour

soak: go
	SIM_SEEDS=$(SEEDS) $(GO) test -count=1 -timeout 0 -v ./field-tests/sim/...

# A process for each run: tests that share servers cannot be repeated in one.
shake: go
	@overlay=$$($(GO) run ./field-tests/shake bin/shake) && for run in $$(seq $(RUNS)); do \
		GOFLAGS="$(GOFLAGS) -overlay=$$overlay" $(TEST) -shuffle=on -p 4 -timeout 0 $(SHAKE) || exit 1; \
	done

release: go
	@sh .ci/sign --check
	@rm -rf bin/release && mkdir -p bin/release
	GOOS=linux GOARCH=amd64 GOAMD64=v1 $(BUILD) -o bin/release/outrider-$(VERSION)-linux-amd64 ./node/outrider
	GOOS=linux GOARCH=arm64 GOARM64=v8.0 $(BUILD) -o bin/release/outrider-$(VERSION)-linux-arm64 ./node/outrider
	GOOS=linux GOARCH=arm GOARM=7 $(BUILD) -o bin/release/outrider-$(VERSION)-linux-armv7 ./node/outrider
	$(GO) run ./field-tests/repo/notices >bin/release/outrider-$(VERSION)-notices.txt
	@$(MAKE) --no-print-directory packages
	$(GO) run ./field-tests/repo/sbom $(VERSION) bin/release/outrider-$(VERSION)-linux-* >bin/release/outrider-$(VERSION).cdx.json
	@VERSION='$(VERSION)' sh .ci/sign bin/release

# Not a part of release, which must build without a network.
GOVULNDB ?= https://vuln.go.dev
vulnerabilities: go
	GOBIN=$(CURDIR)/bin/tools $(GO) install golang.org/x/vuln/cmd/govulncheck@v1.11.0
	bin/tools/govulncheck -db $(GOVULNDB) ./node/outrider github.com/nats-io/nats-server/v2

# Debian packages of the three binaries, and of a core's server for what servers are.
packages: export NOTICES = bin/release/outrider-$(VERSION)-notices.txt
packages: export TOOL = $(wildcard bin/release/outrider-$(VERSION)-linux-$(shell $(GO) env GOHOSTARCH))
packages:
	$(DEB) amd64 bin/release/outrider-$(VERSION)-linux-amd64 bin/release/outrider_$(VERSION)_amd64.deb
	$(DEB) arm64 bin/release/outrider-$(VERSION)-linux-arm64 bin/release/outrider_$(VERSION)_arm64.deb
	$(DEB) armhf bin/release/outrider-$(VERSION)-linux-armv7 bin/release/outrider_$(VERSION)_armhf.deb
	GO='$(GO)' VERSION='$(VERSION)' bash .ci/core-deb amd64 bin/release/outrider-core_$(VERSION)_amd64.deb
	GO='$(GO)' VERSION='$(VERSION)' bash .ci/core-deb arm64 bin/release/outrider-core_$(VERSION)_arm64.deb

source-bundle: go
	@mkdir -p bin
	@GO='$(GO)' VERSION='$(VERSION)' bash .ci/source-bundle bin/outrider-$(VERSION)-source.tar.gz

clean:
	rm -rf bin
