# The one entry for people and for CI. `make help` lists what there is.
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.PHONY: help build build-apus demo test test-long lint docs sim sweep mutants elections run cluster cluster-down failover bench \
  bench-slow-disk bench-even-load bench-controller \
  bench-replicated bench-security bench-reference micro image up down tidy fuzz clean test-swift test-compute build-tests \
  test-live test-python test-serial test-file test-processes test-when-idle

# .ci/build has the compiler's flags, and Docs/internals/build.md explains them.
TEST_BUNDLE := .build/test/apusPackageTests.xctest
SWIFT_TEST := $(TEST_BUNDLE) --testing-library swift-testing
# A run of no tests must fail.
REQUIRE_TESTS := 2>&1 | awk '{ print; fflush() } /Test run with [1-9]/ { ran = 1 } END { if (!ran) { print "no Swift test ran"; exit 1 } }'
APUS := .build/release/apus
TEST_LAB := .build/test/apus-lab
PYTEST := .build/venv/bin/python -m pytest -c Tests/pytest.ini
# Tests that run make must not inherit the job server.
PYTEST_ALL := last=$$(.ci/released 7a15dc19); FOURTH_RELEASE_BINARY=$$last MAKEFLAGS= $(PYTEST)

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
TEST_JOBS ?= 4
FILTER ?= .
SIM_SEEDS ?= 10000
SWEEP_MINUTES ?= 60

help: ## list the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | awk -F ':.*## ' '{ printf "  make %-18s %s\n", $$1, $$2 }'

build: build-apus ## build .build/release/apus and apus-lab, the simulator and election harness
	.ci/build release apus-lab

build-apus: ## build only .build/release/apus
	@.ci/setup build
	.ci/build release apus

demo: build-apus ## build, start three nodes, kill one leader, freeze another, and show that nothing is lost
	@Tests/Demo/demo.sh

# The tests with real processes often wait. The compute-bound Swift tests use the time that is left.
test: ## install what the tests need, and run the quick suite
	@.ci/setup test
	@$(MAKE) --no-print-directory timed-build-tests
	@.ci/phase last-release .ci/released 7a15dc19
	@$(MAKE) --no-print-directory --jobs=2 test-processes test-when-idle

test-processes: timed-test-python
	@$(MAKE) --no-print-directory timed-test-live
	@$(MAKE) --no-print-directory timed-test-serial

test-when-idle:
	@$(WHEN_IDLE) $(MAKE) --no-print-directory timed-test-compute

timed-%:
	@.ci/phase $* $(MAKE) --no-print-directory $*

test-long: build ## run every test, with all seeds and the long campaigns; the Python tests use the release build
	@.ci/setup long
	old=$$(.ci/released 309f17b); second=$$(.ci/released 4534aab); third=$$(.ci/released 6e3d95bb); \
	  BROKER_BINARY=$${BROKER_BINARY:-$$PWD/$(APUS)} OLD_BROKER_BINARY=$$old SECOND_RELEASE_BINARY=$$second \
	  THIRD_RELEASE_BINARY=$$third LONG_TESTS=1 $(MAKE) --no-print-directory test

test-file: ## run the Python tests in FILE, after building only apus
	$(if $(FILE),,$(error name the tests, as in: make test-file FILE=Tests/Cluster/test_cluster.py))
	@.ci/setup test
	.ci/build test apus
	MAKEFLAGS= $(PYTEST) $(FILE) $(if $(LONG_TESTS),,-m 'not long')

test-swift: build-tests ## run the Swift tests that match FILTER
	$(SWIFT_TEST) --filter '$(FILTER)' $(REQUIRE_TESTS)

test-compute:
	.ci/swift-tests $(TEST_BUNDLE) '$(LIVE)'

test-live:
	$(SWIFT_TEST) --no-parallel --filter '$(LIVE)' $(REQUIRE_TESTS)

# Tests/Plugins/failures.py says which files get a second run.
test-python:
	@rm -f .build/slow-files
	$(PYTEST_ALL) Tests -m '$(MARKERS) not serial' --numprocesses=$(TEST_JOBS) --dist=loadfile --no-loadscope-reorder \
	  --slow-files=.build/slow-files || { [ -s .build/slow-files ] && { $(PYTEST_ALL) @.build/slow-files -m '$(MARKERS) not serial'; }; }

test-serial:
	$(PYTEST_ALL) Tests -m '$(MARKERS) serial'

build-tests: ## build .build/test: apus and apus-lab with mutants, and the Swift tests
	@.ci/setup build
	.ci/build test

lint: ## lint the files added after the first release
	@.ci/setup test
	.ci/lint

docs: build-tests ## regenerate the configuration and CLI references and the man page
	BROKER_BINARY=$${BROKER_BINARY:-$$PWD/.build/test/apus} python3 Docs/generate/generate.py

sim: build-tests ## simulate SIM_SEEDS (default 10,000) clusters in virtual time; a failure prints its trace and seed
	for nodes in 3 5; do $(TEST_LAB) sim run --nodes $$nodes --seeds $$(( $(SIM_SEEDS) / 2 )) --seconds 75 --load mixed; done

sweep: ## simulate new seeds for SWEEP_MINUTES (default 60) and record them; see Docs/simulation.md
	@.ci/setup build
	.ci/build test apus-lab
	Tests/Sweep/keep-worker.sh
	python3 Tests/Sweep/sweep.py run --minutes $(SWEEP_MINUTES)

mutants: ## check that the simulator finds every deliberate bug
	@.ci/setup build
	.ci/build test apus-lab
	$(TEST_LAB) sim mutants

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
	.ci/build fuzz fuzz
	Tests/Fuzz/run.py

micro: ## the microbenchmarks of codecs, batches, checksums, appends and reads
	@.ci/setup build
	cd Benchmarks && swift package --allow-writing-to-package-directory benchmark

tidy: build-tests ## only the checks of layering, size and style
	$(SWIFT_TEST) --filter Tidy $(REQUIRE_TESTS)

clean: ## remove everything that was built, also the builds that all checkouts share
	. .ci/cache.sh; flock "$$cache/build.lock" rm -rf "$$cache/builds"
	rm -rf .build Benchmarks/.build

# Absent when the image is built.
-include Packaging/targets.mk
