# The one entry for people and for CI. `make help` lists what there is.
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.PHONY: help build build-apus demo test test-long lint docs sim sweep mutants elections run cluster cluster-down failover bench \
  bench-slow-disk bench-even-load bench-controller \
  bench-replicated bench-security bench-reference micro image up down tidy fuzz clean test-swift test-compute build-tests \
  test-live test-python test-serial dependencies test-release test-debug build-release

# Docs/internals/build.md explains these flags. DEBUG_INFO=dwarf adds line numbers to backtraces and profiles.
DEBUG_INFO ?= none
SWIFT_FLAGS := -debug-info-format $(DEBUG_INFO) --disable-index-store
SWIFT_BUILD := $(if $(wildcard .ci/cc),CC='$(CURDIR)/.ci/cc') \
  GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=4000:glibc.malloc.top_pad=67108864 swift build $(SWIFT_FLAGS)
SMALL_BINARY := -Xswiftc -Xfrontend -Xswiftc -function-sections -Xswiftc -Xfrontend -Xswiftc -internalize-at-link \
  -Xswiftc -Xllvm -Xswiftc -force-attribute=optsize \
  -Xcc -ffunction-sections -Xcc -fdata-sections -Xlinker --no-export-dynamic -Xlinker --icf=all
PACK_RELOCATIONS := $(shell getconf GNU_LIBC_VERSION 2>/dev/null | awk -F '[ .]' '{ print ($$2 * 100 + $$3 >= 236) }')
RELEASE := APUS_PACK_RELOCATIONS=$(PACK_RELOCATIONS) $(SWIFT_BUILD) -c release --static-swift-stdlib -Xswiftc -cross-module-optimization $(if $(filter Linux,$(shell uname)),$(SMALL_BINARY))
DEBUG_BUILD := $(SWIFT_BUILD) --scratch-path .build/tests
SWIFT_TEST := swift test $(SWIFT_FLAGS) --scratch-path .build/tests --skip-build --disable-xctest --enable-swift-testing
# `swift test` also succeeds when it runs nothing.
REQUIRE_TESTS := 2>&1 | awk '{ print; fflush() } /Test run with [1-9]/ { ran = 1 } END { if (!ran) { print "no Swift test ran"; exit 1 } }'
APUS := .build/release/apus
PYTEST := .build/venv/bin/python -m pytest -c Tests/pytest.ini

# Where the image's binary comes from: `build` compiles it in the image, `prebuilt` takes the release build of this machine.
BINARY_FROM ?= build
DOCKER ?= docker
IMAGE_ARGUMENTS = --build-arg BINARY_FROM=$(BINARY_FROM) --build-arg SOURCE_COMMIT=$(shell git rev-parse --short=12 HEAD 2>/dev/null)

# Tests with sockets and clocks of their own. They go apart from those that compute for seconds on end: those use all
# processors, and a test that waits for its turn must not run out of time. They also run one at a time.
LIVE := ^((KafkaClientTests|NIONetworkTests|NIOServerTests|ApusTests|ConsoleTests|ObservabilityTests)\.|BrokerTests\.FetcherChurnTests|SASLTests\.(LoginTests|OAuthTests))

WHEN_IDLE = $(if $(shell command -v chrt),chrt --idle 0,nice -n 19)
MARKERS := $(if $(LONG_TESTS),,not long and)
# Python tests mostly wait, so there can be more of them than cores.
TEST_JOBS ?= 3
FILTER ?= .
SIM_SEEDS ?= 10000
SWEEP_MINUTES ?= 60

help: ## list the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | awk -F ':.*## ' '{ printf "  make %-18s %s\n", $$1, $$2 }'

build: build-apus ## build .build/release/apus and apus-lab, the simulator and election harness
	$(RELEASE) --product apus-lab

build-apus: ## build only .build/release/apus
	@.ci/setup build
	$(RELEASE) --product apus

demo: build-apus ## build, start three nodes, kill one leader, freeze another, and show that nothing is lost
	@Tests/Demo/demo.sh

# The release build often has work for only one core, and the Python tests mostly wait. The debug build and its compute-bound tests
# use the time that is left.
test: ## install what the tests need, and run the quick suite
	@.ci/setup test
	@$(MAKE) --no-print-directory --jobs=2 test-release test-debug
	@$(MAKE) --no-print-directory timed-test-live
	@$(MAKE) --no-print-directory timed-test-serial

# Tests that run make must not inherit the job server.
test-release: timed-build-release
	@MAKEFLAGS= $(MAKE) --no-print-directory timed-test-python

test-debug:
	@$(WHEN_IDLE) $(MAKE) --no-print-directory timed-test-compute

timed-%:
	@.ci/phase $* $(MAKE) --no-print-directory $*

timed-test-compute: timed-build-tests

test-long: ## run every test, with all seeds and the long campaigns
	@.ci/setup long
	old=$$(Tests/Cluster/build-first-release.sh); second=$$(Tests/Cluster/build-first-release.sh 4534aab); \
	  OLD_BROKER_BINARY=$$old SECOND_RELEASE_BINARY=$$second LONG_TESTS=1 $(MAKE) --no-print-directory test

test-swift: build-tests ## run the Swift tests that match FILTER
	$(SWIFT_TEST) --filter '$(FILTER)' $(REQUIRE_TESTS)

test-compute:
	.ci/swift-tests .build/tests/debug/apusPackageTests.xctest '$(LIVE)'

test-live:
	$(SWIFT_TEST) --no-parallel --filter '$(LIVE)' $(REQUIRE_TESTS)

test-python:
	$(PYTEST) Tests -m '$(MARKERS) not serial' --numprocesses=$(TEST_JOBS) --dist=loadfile

test-serial:
	$(PYTEST) Tests -m '$(MARKERS) serial'

# Unlike `build`, this plans once, and compiles the simulator beside the server.
build-release:
	$(RELEASE)

build-tests:
	@.ci/setup build
	$(DEBUG_BUILD) --build-tests --disable-xctest

# The debug build goes second, to take the objects of BoringSSL from ccache.
dependencies:
	@.ci/setup build
	$(RELEASE) --target Dependencies
	$(DEBUG_BUILD) --target Dependencies

lint: ## lint the files added after the first release
	@.ci/setup test
	.ci/lint

docs: build ## regenerate the configuration and CLI references and the man page
	python3 Docs/generate/generate.py

sim: build ## simulate SIM_SEEDS (default 10,000) clusters in virtual time; a failure prints its trace and seed
	for nodes in 3 5; do $(APUS) sim run --nodes $$nodes --seeds $$(( $(SIM_SEEDS) / 2 )) --seconds 75 --load mixed; done

sweep: ## simulate new seeds for SWEEP_MINUTES (default 60) and record them; see Docs/simulation.md
	@.ci/setup build
	$(RELEASE) --product apus-lab
	Tests/Sweep/keep-worker.sh
	python3 Tests/Sweep/sweep.py run --minutes $(SWEEP_MINUTES)

mutants: ## check that the simulator finds every deliberate bug
	@.ci/setup build
	$(RELEASE) --product apus-lab --scratch-path .build/mutants -Xswiftc -DAPUS_MUTANTS
	.build/mutants/release/apus-lab sim mutants

run: build-apus ## a broker on 127.0.0.1:9092 and a schema registry on port 8081, with data in ./apus-data
	APUS_SCHEMA_REGISTRY_LISTENER=$${APUS_SCHEMA_REGISTRY_LISTENER-127.0.0.1:8081} exec $(APUS) start

cluster: build-apus ## start three nodes on this machine, with their data in ./apus-cluster
	@Tests/Cluster/three.sh up

cluster-down: ## stop the brokers of `make cluster`; their data stays
	@Tests/Cluster/three.sh down

failover: build-apus ## how long clients pause when a broker fails; BENCH=--quick or --help; KAFKA_HOME adds Java and Kafka
	@.ci/setup test
	Benchmarks/run failover $(BENCH)

elections: build ## compare election algorithms under the same faults; overwrites Benchmarks/elections/report
	@.ci/setup test
	Benchmarks/run elections

bench: build-apus ## the workload matrix, then bench-replicated; BENCH=--quick for a 3-minute matrix; BENCH=--compare beside NATS and RabbitMQ; BENCH="--peer NAME=HOST:PORT"
	@.ci/setup $(if $(findstring --compare,$(BENCH))$(findstring --beside,$(BENCH)),bench,test)
	Benchmarks/run matrix $(BENCH)
	$(if $(BENCH),,Benchmarks/run replicated)

bench-replicated: build-apus ## three replicas with and without fsync; BENCH=--quick or --help; KAFKA_HOME adds Kafka
	@.ci/setup test
	Benchmarks/run replicated $(BENCH)

bench-security: build-apus ## the cost of TLS, SASL and ACLs, and the accuracy of quotas; BENCH=--help
	@.ci/setup test
	Benchmarks/run security $(BENCH)

bench-slow-disk: build-apus ## latency with one slow disk; KAFKA_HOME adds Kafka; overwrites Benchmarks/results/slow-disk.md
	@.ci/setup test
	Benchmarks/run slow-disk $(BENCH)

bench-even-load: build-apus ## ten minutes of saturating load must demote no broker; overwrites Benchmarks/results/even-load.md
	@.ci/setup test
	Benchmarks/run even-load $(BENCH)

bench-controller: build ## the controller core with up to 1,000,000 partitions; overwrites Benchmarks/results/controller.md
	@.ci/setup test
	Benchmarks/run controller $(BENCH)

bench-reference: build-apus ## compare the broker's CPU time with a plain C server's
	Benchmarks/run reference

image: $(if $(filter prebuilt,$(BINARY_FROM)),stage-image) ## the images `apus`, `apus-kafka` and, for the test bed, `apus-bed`; BINARY_FROM=prebuilt takes the release build of this machine
	DOCKER_BUILDKIT=1 $(DOCKER) build $(IMAGE_ARGUMENTS) --file Docker/Dockerfile --tag apus .
	DOCKER_BUILDKIT=1 $(DOCKER) build $(IMAGE_ARGUMENTS) --file Docker/Dockerfile --target kafka --tag apus-kafka .
	DOCKER_BUILDKIT=1 $(DOCKER) build $(IMAGE_ARGUMENTS) --file Docker/Dockerfile --target bed --tag apus-bed .
	$(DOCKER) run --rm apus --version

up: ## three nodes in containers, localhost:9092, 9094 and 9096, with their data in volumes; the image is built if it is missing
	@$(DOCKER) image inspect apus-bed >/dev/null 2>&1 || $(MAKE) image
	@Docker/chaos up --keep

down: ## stop the nodes of `make up`; their data stays
	@Docker/chaos down

fuzz: ## fuzz every parser of untrusted bytes, for FUZZ_SECONDS each
	@.ci/setup build
	Tests/Fuzz/run.sh

micro: ## the microbenchmarks of codecs, batches, checksums, appends and reads
	@.ci/setup build
	cd Benchmarks && swift package --allow-writing-to-package-directory benchmark

tidy: build-tests ## only the checks of layering, size and style
	$(SWIFT_TEST) --filter Tidy $(REQUIRE_TESTS)

clean: ## remove everything that was built
	rm -rf .build Benchmarks/.build Tests/Fuzz/.build

# Absent when the image is built.
-include Packaging/targets.mk
