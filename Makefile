# Outrider. The two commands for a newcomer are `make run` (no root) and
# `make test` (as root it installs what it lacks). `make help` lists the rest.

GO      ?= go
BENCH   ?= .
RUNS    ?= 1
SEEDS   ?= 1000
FUZZ    ?= 2000x
KILLS   ?= 12
WEEK_HOURS ?= 4
WATCH   ?= .
SHAKE   ?= ./mesh/cla/... ./node/... ./store/... ./offline/... ./atak/... ./media/...
FIELD_FUZZ_S ?= 300
VERSION ?= $(shell sh .ci/version)

# Checkouts in different folders share what the compiler has made.
export GOFLAGS := $(strip $(GOFLAGS) -trimpath)

STATICCHECK = honnef.co/go/tools/cmd/staticcheck@v0.8.2

# The same sources and the same Go give the same bytes, wherever they lie.
BUILD = CGO_ENABLED=0 $(GO) build -trimpath -buildvcs=false -ldflags "-s -w -buildid= -X main.version=$(VERSION)"
DEB   = GO='$(GO)' VERSION='$(VERSION)' bash .ci/deb
STAGE = @sh .ci/stage

# These have stages of their own and are left out of the race stage.
OWN_STAGE = ^field-tests/(repo|sim|faults|scenario|browser|demo|atak|install|meet|twomachines|operate|carry|config|attack|calls|compliance|federation|core|compat|replace|adminweek|week|lan|live|rooms|fleet|find)(/|$$)

.PHONY: build run test check setup help field field-short bench soak shake release packages source-bundle clean go \
	stages fmt vet arm staticcheck page unit demonstration processes watched race fuzz fips sim weeks kills repo scenario lan browser attack

build: go
	@mkdir -p bin
	$(BUILD) -o bin/outrider ./node/outrider

# The servers of a core (outrider core dev), as go.mod pins them.
bin/nats-server: go.mod
	@mkdir -p bin
	CGO_ENABLED=0 $(GO) build -trimpath -o bin/nats-server github.com/nats-io/nats-server/v2
	@touch $@

help:
	@echo 'make                build bin/outrider'
	@echo 'make run            build, then show three nodes at work; stays up until Ctrl-C'
	@echo 'make test           set-up, format, vet, JavaScript, repository, the tests of all packages, the demonstration'
	@echo 'make check          format, vet, staticcheck, JavaScript, race tests, fuzz, FIPS, simulation, kills, repository'
	@echo 'make bench BENCH=x  Go benchmarks whose name matches x, such as Contact or Idle/lan; RUNS=5 | sh .ci/median for medians'
	@echo 'make field-short    what CI adds to make test: the rest of check with fewer race tests, scenario, weeks, browser, boards, the package'
	@echo 'make field          all field tests, hours: also every race test, crowds on one wire, updates of the service, voice over radios'
	@echo 'make soak SEEDS=n   the simulation over n seeds'
	@echo 'make shake SHAKE=p  the tests of packages p with goroutines stopped at random, RUNS times: finds what fails by chance'
	@echo 'make release        static binaries and .deb packages for amd64, arm64 and armv7 (armhf), with checksums, in bin/release'
	@echo 'make source-bundle  an archive that builds without any network, in bin'
	@echo 'make clean          remove bin'

# Before anything else: is there a Go, and is it new enough? One line if not.
go:
	@GO='$(GO)' sh .ci/go-check

run: build bin/nats-server
	@$(GO) build -o bin/demo ./field-tests/demo
	@exec bin/demo -bin bin/outrider

setup: go
	$(STAGE) set-up sh .ci/setup

# Stages run one after the other: two cores are few, and timings are read.
test: go
	@rm -f bin/stages
	@for s in setup fmt vet page repo unit demonstration; do $(MAKE) --no-print-directory $$s || exit 1; done
	@sh .ci/stage --summary

check: go
	@for s in fmt vet arm staticcheck page repo race fuzz fips sim kills; do $(MAKE) --no-print-directory $$s || exit 1; done

fmt:
	$(STAGE) format sh .ci/format

vet: go
	$(STAGE) vet $(GO) vet ./...

arm: go
	$(STAGE) vet-32-bit env CGO_ENABLED=0 GOARCH=arm GOARM=7 $(GO) build -o /dev/null ./node/outrider

staticcheck: go
	$(STAGE) staticcheck $(GO) run $(STATICCHECK) ./...

# New JavaScript, linted and typed.
page:
	$(STAGE) page sh .ci/page/check

repo: go
	$(STAGE) repository $(GO) test -timeout 15m ./field-tests/repo

race: go
	$(STAGE) race env GO='$(GO)' sh .ci/race '$(OWN_STAGE)'

unit: go
	$(STAGE) unit env GO='$(GO)' sh .ci/race '$(OWN_STAGE)' unwatched

# What race adds to unit, in the packages whose path matches WATCH.
watched: go
	$(STAGE) race env GO='$(GO)' sh .ci/race '$(OWN_STAGE)' watched '$(value WATCH)'

fuzz: go
	$(STAGE) fuzz env GO='$(GO)' sh .ci/fuzz $(FUZZ) 1

# The validated module and the crypto packages, strictly and as shipped.
FIPS_PACKAGES = ./mesh/identity ./mesh/envelope/...
fips: go
	$(STAGE) fips env GOFIPS140=v1.0.0 GODEBUG=fips140=only $(GO) test -timeout 10m $(FIPS_PACKAGES)
	$(STAGE) fips-module env GOFIPS140=v1.0.0 GODEBUG=fips140=on $(GO) test -timeout 10m $(FIPS_PACKAGES)

sim: go
	$(STAGE) simulation env SIM_SEEDS=120 $(GO) test -count=1 -timeout 15m ./field-tests/sim/...

# A unit's week, whole nodes in virtual time.
weeks: go
	$(STAGE) weeks $(GO) test -count=1 -timeout 15m ./field-tests/week

kills: build
	$(STAGE) kills env KILLS=$(KILLS) $(GO) test -count=1 -parallel 3 -timeout 30m ./field-tests/faults/...

scenario: demonstration processes

# It is timed, and so runs alone.
demonstration: build bin/nats-server
	$(STAGE) demonstration $(GO) test -count=1 -timeout 15m -run '^TestDemonstration$$' ./field-tests/demo

# Real nodes mostly wait for each other: more packages run at once than there are
# processors, the long ones first.
processes: build bin/nats-server
	$(STAGE) scenario $(GO) test -count=1 -p 4 -timeout 25m -skip '^TestDemonstration$$' ./field-tests/demo/... ./field-tests/scenario/... ./field-tests/core/... ./field-tests/compat ./field-tests/fleet ./field-tests/replace ./field-tests/adminweek ./field-tests/operate/... ./field-tests/carry/... ./field-tests/atak/... ./field-tests/twomachines/... ./field-tests/meet ./field-tests/config/... ./field-tests/compliance/... ./field-tests/federation ./field-tests/find

# Thirty nodes on one wire.
lan: build
	$(STAGE) lan $(GO) test -count=1 -timeout 15m ./field-tests/lan

browser: build
	$(STAGE) browser $(GO) test -count=1 -p 3 -parallel 2 -timeout 30m ./field-tests/browser/... ./field-tests/calls/... ./field-tests/rooms

# What strangers outside the network can do to a node.
attack: build
	$(STAGE) attack $(GO) test -count=1 -timeout 15m ./field-tests/attack

# Too long for make test.
LONGER = arm staticcheck fips watched fuzz sim processes weeks browser

field: build release
	@for s in $(LONGER) lan; do $(MAKE) --no-print-directory $$s || exit 1; done
	$(STAGE) field-attack env ATTACK=long $(GO) test -count=1 -timeout 0 ./field-tests/attack
	$(STAGE) field-kills env KILLS=1000 $(GO) test -count=1 -timeout 0 ./field-tests/faults/...
	$(STAGE) field-rooms env ROOM_SEEDS=10000 MUTANTS=all $(GO) test -count=1 -timeout 0 ./mesh/envelope/room ./field-tests/mutants
	$(STAGE) field-room-splits env ROOM_SEEDS=1000 $(GO) test -count=1 -timeout 0 -run RoomsUnderSplits ./node/chat/users
	$(STAGE) field-battalion env ROOM_DAY=full $(GO) test -count=1 -timeout 0 -v -run DayOfABattalion ./node/chat/users
	$(STAGE) field-day $(GO) test -tags field -count=1 -timeout 0 -v -run DayOfA ./field-tests/rooms
	$(STAGE) field-spreadsheet $(GO) test -tags field -count=1 -run Spreadsheet ./offline/compliance/export
	$(STAGE) field-damage env OUTRIDER_DAMAGE=all $(GO) test -count=1 -timeout 0 -run DamageTable ./node
	$(STAGE) field-fuzz env GO='$(GO)' sh .ci/fuzz $(FIELD_FUZZ_S)s
	$(STAGE) field-sim env SIM_SEEDS=2000 $(GO) test -count=1 -timeout 0 ./field-tests/sim/...
	$(STAGE) field-weeks env WEEK_HOURS=$(WEEK_HOURS) $(GO) test -count=1 -timeout 0 -v -run TestWeeks ./field-tests/week
	$(STAGE) field-lan env OUTRIDER_LAN=100 $(GO) test -count=1 -timeout 0 -v ./field-tests/lan
	$(STAGE) field-boards $(GO) test -tags field -count=1 -timeout 0 -v ./field-tests/scenario/...
	$(STAGE) field-sim-boards $(GO) test -tags field -count=1 -timeout 0 -run SameLogOnAllBoards ./field-tests/sim
	$(STAGE) field-sim-large $(GO) test -tags field -count=1 -timeout 0 -v -run LargeForces ./mesh/sim
	$(STAGE) field-sticks $(GO) test -tags field -count=1 -timeout 0 -v -run EveryFileSystem ./field-tests/carry
	$(STAGE) field-folders $(GO) test -tags field -count=1 -v -run RealFilesystems ./node/folder
	$(STAGE) field-install $(GO) test -tags field -count=1 -timeout 0 -v ./field-tests/install/...
	$(STAGE) field-calls $(GO) test -tags field -count=1 -timeout 0 -v -run 'Firefox|PhoneComesBack|Browser|Team' ./field-tests/calls
	$(STAGE) field-cameras $(GO) test -tags field -count=1 -v -run 'FFmpeg|GStreamer' ./field-tests/browser/cameras
	$(STAGE) field-live $(GO) test -tags field -count=1 -timeout 0 -v -run Voice ./field-tests/live
	$(STAGE) field-nets $(GO) test -tags field -count=1 -timeout 0 -v -run ANet ./field-tests/live
	$(STAGE) field-logins $(GO) test -run '^$$' -bench Logins -benchtime 1x -timeout 0 ./field-tests/bench
	$(STAGE) field-bundle env FIELD=long $(GO) test -count=1 -timeout 0 -run Bundle ./field-tests/repo
	@sh .ci/stage --summary

# CI has 90 minutes for make test and this, and all race tests alone take 25. So it watches
# whole nodes, and the packages where sockets feed goroutines. New long tests go into field.
field-short: export WATCH = ^(node|node/(api|reach|mdns)|mesh/(cla/.*|gossip)|media/.*)$$
field-short: build release attack
	@for s in $(LONGER); do $(MAKE) --no-print-directory $$s || exit 1; done
	$(STAGE) field-kills env KILLS=200 $(GO) test -count=1 -timeout 30m ./field-tests/faults/...
	$(STAGE) field-boards $(GO) test -tags field -count=1 -timeout 30m -run ThreeBoards ./field-tests/scenario/...
	$(STAGE) field-install $(GO) test -count=1 -timeout 30m -v -run 'InstallUpgrade|FirstMessage' ./field-tests/install/...
	@sh .ci/stage --summary

# Only packages that have such a benchmark are compiled.
bench: go
	@packages=$$($(GO) run ./field-tests/bench/find '$(BENCH)') && set -x && \
	$(GO) test -run '^$$' -bench '$(BENCH)' -count $(RUNS) -timeout 0 $$packages

soak: go
	SIM_SEEDS=$(SEEDS) $(GO) test -count=1 -timeout 0 -v ./field-tests/sim/...

# A process for each run: tests that share servers cannot be repeated in one.
shake: go
	@overlay=$$($(GO) run ./field-tests/shake bin/shake) && for run in $$(seq $(RUNS)); do \
		GOFLAGS="$(GOFLAGS) -overlay=$$overlay" $(GO) test -shuffle=on -count=1 -p 4 -timeout 0 $(SHAKE) || exit 1; \
	done

release: go
	@rm -rf bin/release && mkdir -p bin/release
	GOOS=linux GOARCH=amd64 GOAMD64=v1 $(BUILD) -o bin/release/outrider-$(VERSION)-linux-amd64 ./node/outrider
	GOOS=linux GOARCH=arm64 GOARM64=v8.0 $(BUILD) -o bin/release/outrider-$(VERSION)-linux-arm64 ./node/outrider
	GOOS=linux GOARCH=arm GOARM=7 $(BUILD) -o bin/release/outrider-$(VERSION)-linux-armv7 ./node/outrider
	$(GO) run ./field-tests/repo/notices >bin/release/outrider-$(VERSION)-notices.txt
	@$(MAKE) --no-print-directory packages
	@cd bin/release && sha256sum outrider* > SHA256SUMS && cat SHA256SUMS

# Debian packages of the three binaries, and of a core's server for what servers are.
packages: export NOTICES = bin/release/outrider-$(VERSION)-notices.txt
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
