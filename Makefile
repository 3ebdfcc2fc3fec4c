# The one entry for people and for CI. `make help` lists what there is.
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.PHONY: help demo test sim sweep mutants elections run cluster cluster-down failover bench bench-reference micro build image up down tidy fuzz clean

# With cross-module optimization the engine is compiled for the server's own files, timers and connections instead of for any `Environment`:
# a third less processor time for a replicated record (508 and 338 us, three brokers). Only public declarations take part in it.
OPTIMIZED := swift build -c release --static-swift-stdlib -Xswiftc -cross-module-optimization
RELEASE := $(OPTIMIZED) --product apus
APUS := .build/release/apus
PYTEST := .build/venv/bin/python -m pytest -c Tests/pytest.ini

# Where the image's binary comes from: `build` compiles it in the image, `prebuilt` takes the release build of this machine.
BINARY_FROM ?= build
DOCKER ?= docker

# Tests with sockets and clocks of their own. They go apart from those that compute for seconds on end: Swift Testing runs all on as
# many threads as there are processors, and a test that waits for its turn must not run out of time.
LIVE := ^((KafkaClientTests|NIONetworkTests|NIOServerTests|ApusTests|ConsoleTests|ObservabilityTests)\.|BrokerTests\.FetcherChurnTests)

SIM_SEEDS ?= 10000
SWEEP_MINUTES ?= 60

help: ## this list
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):[^#]*## (.*)/  make \1|\2/' | column -ts'|'

build: ## the release binary, .build/release/apus
	@.ci/setup build
	$(RELEASE)

demo: build ## install what is missing, build, and show a broker at work
	@Tests/Demo/demo.sh

# For half of its time the release build has work for one processor only. The tests that compute need no quiet, and run beside it.
test: ## install what the tests need, and run every test
	@.ci/setup test
	swift build --build-tests
	@echo "building the release, and testing meanwhile"
	@mkdir -p .build; $(RELEASE) --ignore-lock > .build/release.log 2>&1 & build=$$!; trap 'kill $$build 2>/dev/null || true' EXIT; \
	swift test --ignore-lock --skip-build --skip '$(LIVE)'; \
	wait $$build || { cat .build/release.log; exit 1; }
	swift test --skip-build --filter '$(LIVE)'
	$(PYTEST) Tests/Benchmarks Tests/Chaos Tests/Clients Tests/Cluster Tests/Console Tests/Crash Tests/Demo Tests/Docker Tests/Elections Tests/Observe Tests/Simulation

sim: build ## SIM_SEEDS (default 10,000) whole clusters in virtual time, half of them of five nodes; a failure prints its story and its seed
	for nodes in 3 5; do $(APUS) sim run --nodes $$nodes --seeds $$(( $(SIM_SEEDS) / 2 )) --seconds 75 --load mixed; done

sweep: ## the long run of the simulation goes on for SWEEP_MINUTES (default 60), in a build of its own; see Docs/simulation.md
	@.ci/setup build
	for target in NIOCore Collections; do $(OPTIMIZED) --target $$target; done
	python3 Tests/Sweep/build.py
	python3 Tests/Sweep/sweep.py run --minutes $(SWEEP_MINUTES)

mutants: ## deliberate bugs, one after the other: the simulation of whole clusters has to find each within its seeds
	@.ci/setup build
	$(RELEASE) --scratch-path .build/mutants -Xswiftc -DAPUS_MUTANTS
	.build/mutants/release/apus sim mutants

run: build ## a broker on 127.0.0.1:9092 with its data in ./apus-data
	exec $(APUS) start

cluster: build ## three brokers on this machine that elect their leaders, with their data in ./apus-cluster; says how to use them
	@Tests/Cluster/three.sh up

cluster-down: ## stop the brokers of `make cluster`; their data stays
	@Tests/Cluster/three.sh down

failover: build ## how long partitions cannot be written to when a broker fails, 30 rounds of each fault; results under Benchmarks/results
	@.ci/setup test
	.build/venv/bin/python Tests/Cluster/failover.py --client tuned --json failover.json \
	  --markdown Benchmarks/results/$$(date -u +%F)-$$(uname -m)-failover.md

elections: build ## ways to elect a leader under the same faults: tables, pictures and what follows, in Benchmarks/elections/report
	@.ci/setup test
	.build/venv/bin/python Benchmarks/elections/report.py

bench: build ## many workloads, in 35 minutes at most; BENCH=--quick in 3; BENCH=--compare beside NATS and RabbitMQ; BENCH="--peer NAME=HOST:PORT"
	@.ci/setup $(if $(findstring --compare,$(BENCH))$(findstring --beside,$(BENCH)),bench,test)
	.build/venv/bin/python Benchmarks/matrix/run.py $(BENCH)

bench-reference: build ## what the broker costs beside a plain C reference, and whether the project's targets are met
	Benchmarks/standard.sh

image: $(if $(filter prebuilt,$(BINARY_FROM)),build) ## the images `apus` and, for the test bed, `apus-bed`; BINARY_FROM=prebuilt takes the release build of this machine
	@[ "$(BINARY_FROM)" != prebuilt ] || Docker/stage
	DOCKER_BUILDKIT=1 $(DOCKER) build --build-arg BINARY_FROM=$(BINARY_FROM) --file Docker/Dockerfile --tag apus .
	DOCKER_BUILDKIT=1 $(DOCKER) build --build-arg BINARY_FROM=$(BINARY_FROM) --file Docker/Dockerfile --target bed --tag apus-bed .
	$(DOCKER) run --rm apus --version

up: ## three nodes in containers, localhost:9092, 9094 and 9096, with their data in volumes; the image is built if it is missing
	@$(DOCKER) image inspect apus-bed >/dev/null 2>&1 || $(MAKE) image
	@Docker/chaos up --keep

down: ## stop the nodes of `make up`; their data stays
	@Docker/chaos down

fuzz: ## coverage-guided fuzzing of everything that reads foreign bytes; FUZZ_SECONDS for each target
	@.ci/setup build
	Tests/Fuzz/run.sh

micro: ## the microbenchmarks of codecs, batches, checksums, appends and reads
	@.ci/setup build
	cd Benchmarks && swift package --allow-writing-to-package-directory benchmark

tidy: ## only the checks of layering, size and style
	swift test --filter Tidy

clean: ## remove everything that was built
	rm -rf .build Benchmarks/.build Tests/Fuzz/.build
