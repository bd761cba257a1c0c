# Commands for developers and for trying out Trioxide. `make help` lists them.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.PHONY: help run console test test-console test-long test-hadoop libraries verify fix cluster \
	cluster-stop bench s3-tests fuzz sim sim-mutants drill-kill drill-power-cut drill-failover \
	drill-leader drill-outages drill-catchup venv release image image-minio test-image test-chart \
	test-applications packages test-packages docs bench-hadoop drill-partition drill-faults drill-programs \
	prove sim-program dist models drill-corruption drill-reclaim drill-rebuild drill-limits \
	drill-upgrade drill-decommission

PYTHON ?= python3
# Data directories of `make run` and `make cluster`.
DATA ?= data
CLUSTER ?= cluster
# Number of parallel workers for the Python tests. They mostly wait, so it can exceed the number of
# CPUs.
WORKERS ?= 4
# Path of a checkout of github.com/ceph/s3-tests, and additional arguments for s3-tests/ceph/run.py.
S3_TESTS ?=
S3_TESTS_ARGS ?=
# Additional arguments for pytest in `make test`, for example SUITE_ARGS='-k ranges'.
SUITE_ARGS ?=
# Additional arguments for pytest in `make test-hadoop`, for example HADOOP_ARGS='-k rename'.
HADOOP_ARGS ?=
# Build that `make image` and `make packages` contain: release, or the faster dist.
PROFILE ?= release
# Name of the container image, and the program that builds it: podman, buildah or docker.
IMAGE ?= trioxide
IMAGE_TOOL ?= podman
# Additional arguments for pytest in `make test-image`.
IMAGE_ARGS ?=
# Directory with checkouts of the applications for `make test-applications`.
APPLICATIONS ?=
# Additional arguments for pytest in `make test-console`.
CONSOLE_ARGS ?=
# Arguments for `make bench`, for example BENCH_ARGS='--servers trioxide --operations small'.
BENCH_ARGS ?=
# Cluster seeds of `make sim`. The last one is not included.
SIM_SEEDS ?= 1..201
# Fuzz targets of `make fuzz`, and the time for each in seconds.
FUZZ ?= uri_query chunk_decoder xml_bodies post_form ozone_messages
FUZZ_SECONDS ?= 60

TARGET := $(abspath $(or $(CARGO_TARGET_DIR),target))
DEV := $(TARGET)/debug/trioxide
RELEASE := $(TARGET)/release/trioxide
SHIPPED := $(TARGET)/$(PROFILE)/trioxide
SIM := $(TARGET)/sim/trioxide-sim
VENV := .venv/bin/python
# Keeps the names of functions, which the benchmark needs to count allocations.
KEEP_NAMES := --config 'profile.release.package.server.strip="debuginfo"'

# Reports that a target lacks a program. With REQUIRE_TOOLS, which CI sets, the target fails.
skip = echo 'make $@: SKIPPED, because $(1)'; test -z '$(REQUIRE_TOOLS)'

help:
	@echo 'Run Trioxide:'
	@echo '  make run           start a single server; S3 at 127.0.0.1:9878, data in ./$(DATA)'
	@echo '  make cluster       start 3 om, 3 scm, 3 datanodes and 2 gateways on localhost, in ./$(CLUSTER)'
	@echo '  make cluster-stop  stop the cluster and keep its data'
	@echo '  make console       build the web console with Node, if its sources have changed'
	@echo '  make dist          build a faster binary with profile-guided optimization; see docs/performance.md'
	@echo '  make image         build the container image with podman, or with IMAGE_TOOL=docker'
	@echo '  make packages      create the files of a release: tarball, Debian package and Python wheel'
	@echo '  make docs          build the documentation site, in target/docs (needs Node.js)'
	@echo '  make image-minio   also build the images that replace those of MinIO in compose files'
	@echo
	@echo 'Check your changes:'
	@echo '  make verify        check formatting, lints and package dependencies; changes no files'
	@echo '  make fix           format the code and apply the fixes that clippy suggests'
	@echo '  make test          run the Rust tests, the simulation, and the tests with S3 clients and a browser'
	@echo '  make test-long     run all tests with S3 clients, and the long ones with Hadoop'
	@echo '  make test-hadoop   run the tests with Hadoop, Spark and the Ozone shell (needs Java and Maven)'
	@echo '  make test-console  test the web console in Chromium; takes screenshots of all pages'
	@echo '  make test-image    build the container image and run containers with podman'
	@echo '  make test-packages create the packages, install them and use them'
	@echo '  make test-chart    check the chart for Kubernetes (needs helm)'
	@echo
	@echo 'More tests and measurements:'
	@echo '  make libraries     test pyarrow, pandas and s3fs'
	@echo '  make s3-tests S3_TESTS=DIR'
	@echo '                     run ceph/s3-tests from your checkout and print a table by area'
	@echo '  make test-applications APPLICATIONS=DIR'
	@echo '                     run the compose files of ten applications that bundled MinIO'
	@echo '  make sim           simulate clusters with faults from 200 seeds, see docs/simulation.md'
	@echo '  make sim-mutants   plant bugs in the simulation and check that it finds them'
	@echo '  make drill-kill | drill-power-cut | drill-failover | drill-leader | drill-catchup | drill-partition'
	@echo '                     kill processes under load and check that no acknowledged write is lost'
	@echo '  make drill-faults  cause clock jumps, failed syncs, flipped bits and full disks in a cluster'
	@echo '  make drill-corruption | drill-reclaim | drill-rebuild | drill-limits'
	@echo '                     damage stored bytes, count freed blocks, time a repair, slow down a disk'
	@echo "  make drill-upgrade upgrade a cluster under load; DRILL_ARGS='--previous BINARY'"
	@echo '  make drill-decommission'
	@echo '                     remove a datanode from a cluster under load'
	@echo '  make models        compare the namespace and the block store with models, in 20,000 sequences'
	@echo '  make drill-outages measure how long writes stop after a partition and on a full disk'
	@echo '  make prove         run simulations and drills, and write docs/durability-report.md; can be resumed'
	@echo '  make fuzz          fuzz the parsers for untrusted input (needs cargo-fuzz and nightly Rust)'
	@echo '  make bench         measure the cost of each request, next to a bare HTTP server and peers'
	@echo '  make bench-hadoop  compare hdfs dfs with the AWS CLI; move and delete 1,000,000 files'

console:
	@server/console/scripts/build.sh

# With huge pages, the compiler needs about 4% less CPU time.
release: export MALLOC_CONF = thp:always,metadata_thp:always
release:
	@test -x $(RELEASE) || echo 'The first build compiles about 210 libraries and takes 5 to 10 minutes on two cores.'
	@$(MAKE) --no-print-directory console
	cargo build --release --locked -p server

dist: console
	cargo build --release --locked -p server -p bench --bin trioxide-bench
	$(PYTHON) deploy/release/optimize.py --bench $(TARGET)/release/trioxide-bench --target $(TARGET)

run: release
	$(RELEASE) server --data $(DATA)

cluster: release
	$(PYTHON) deploy/cluster/cluster.py --dir $(CLUSTER) --bin $(RELEASE) up

# Images in podman's own format cannot have a health check, so this builds one in Docker's format.
# --no-cache is needed because podman's cache ignores changed build arguments.
image: $(PROFILE)
	$(PYTHON) deploy/image/context.py --bin $(SHIPPED) --output $(TARGET)/image
	BUILDAH_FORMAT=docker $(IMAGE_TOOL) build --no-cache --file deploy/image/Containerfile --tag $(IMAGE) \
		--build-arg VERSION="$$($(SHIPPED) --version | cut -d ' ' -f 2)" \
		--build-arg REVISION="$$(git rev-parse HEAD)" $(TARGET)/image

# Packages for this machine, and for arm64 if its Rust target is installed.
ARM64 := aarch64-unknown-linux-gnu
packages: $(PROFILE)
	binaries=(--bin $(SHIPPED)); \
	if [[ $$(uname -m) != aarch64 ]] && rustup target list --installed 2> /dev/null | grep --quiet $(ARM64); then \
		CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc \
			cargo build --profile $(PROFILE) --locked -p server --target $(ARM64); \
		binaries+=(--bin $(TARGET)/$(ARM64)/$(PROFILE)/trioxide); \
	fi; \
	$(PYTHON) deploy/release/packages.py "$${binaries[@]}" --output $(TARGET)/packages

docs/site/node_modules/.package-lock.json: docs/site/package-lock.json
	cd docs/site && npm ci --no-audit --no-fund

docs: docs/site/node_modules/.package-lock.json
	cd docs/site && OUTPUT=$(TARGET)/docs npm run build

# Images that replace those of MinIO in compose files.
image-minio: image
	$(PYTHON) deploy/image/minio.py --output $(TARGET)/image-minio
	for name in minio mc; do \
		BUILDAH_FORMAT=docker $(IMAGE_TOOL) build --no-cache --file deploy/image/Containerfile.minio \
			--target $$name --build-arg BASE=$(IMAGE) --tag $(IMAGE):$$name $(TARGET)/image-minio; \
	done

cluster-stop:
	$(PYTHON) deploy/cluster/cluster.py --dir $(CLUSTER) --bin $(RELEASE) down

bench:
	cargo build --release --locked -p server -p bench $(KEEP_NAMES)
	$(TARGET)/release/trioxide-bench $(BENCH_ARGS)

bench-hadoop: venv
	cargo build --release --locked -p server
	SUITE_BIN=$(RELEASE) $(VENV) -m pytest s3-tests/hadoop -m speed -s $(HADOOP_ARGS)

venv:
	@$(PYTHON) s3-tests/make_venv.py .venv s3-tests/requirements.txt

# Build and test with the same arguments, so that cargo compiles each dependency only once,
# with the same features.
test: venv console
	cargo build --locked --workspace --bins --tests
	cargo test --locked --workspace --lib --bins --tests
	cargo test --locked --workspace --doc
	@$(MAKE) --no-print-directory sim
	SUITE_BIN=$(DEV) $(VENV) -m pytest s3-tests/suite -n $(WORKERS) -m 'not long' $(SUITE_ARGS)
	@$(MAKE) --no-print-directory test-console
	@echo
	@echo 'make test: passed. This includes the Rust tests, the simulation and the tests with S3 clients.'

test-long: venv
	cargo build --locked --workspace --bins --tests
	SUITE_BIN=$(DEV) SUITE_KILLS=20 $(VENV) -m pytest s3-tests/suite -n $(WORKERS) $(SUITE_ARGS)
	$(MAKE) test-hadoop HADOOP_ARGS='-m "long and not speed"'
	$(MAKE) drill-leader
	$(MAKE) drill-outages
	@echo
	@echo 'make test-long: passed.'

# The first run downloads the clients from Maven Central and PySpark from PyPI, 750 MB in all.
test-hadoop: venv
	@if ! { command -v javac && command -v mvn; } > /dev/null; then \
		$(call skip,Java or Maven is missing (Debian: apt install default-jdk-headless maven)); \
	else \
		cargo build --locked --workspace --bins --tests; \
		$(VENV) s3-tests/hadoop/jars.py; \
		SUITE_BIN=$(DEV) $(VENV) -m pytest s3-tests/hadoop -n 2 --dist loadfile --no-loadscope-reorder \
			-m 'not long' $(HADOOP_ARGS); \
		echo 'make test-hadoop: passed.'; \
	fi

# The screenshots are in target/console, or in the folder SCREENSHOTS.
test-console: console
	@if ! command -v chromium > /dev/null; then \
		$(call skip,chromium is missing (Debian: apt install chromium)); \
	else \
		cargo build --locked --workspace --bins --tests; \
		$(PYTHON) s3-tests/make_venv.py .venv-console s3-tests/console/requirements.txt; \
		SUITE_BIN=$(DEV) .venv-console/bin/python -m pytest s3-tests/console $(CONSOLE_ARGS); \
		echo 'make test-console: passed.'; \
	fi

test-image: venv
	@if ! command -v podman > /dev/null; then \
		$(call skip,podman is missing (Debian: apt install podman runc)); \
	else \
		cargo build --release --locked -p server; \
		SUITE_BIN=$(RELEASE) $(VENV) -m pytest s3-tests/image $(IMAGE_ARGS); \
		echo 'make test-image: passed.'; \
	fi

test-applications: release
	@test -n '$(APPLICATIONS)' || { echo 'APPLICATIONS is not set; see s3-tests/README.md' >&2; exit 2; }
	@$(PYTHON) s3-tests/make_venv.py .venv-applications s3-tests/requirements.txt \
		s3-tests/image/applications/requirements.txt
	SUITE_BIN=$(RELEASE) APPLICATIONS=$(APPLICATIONS) \
		.venv-applications/bin/python -m pytest s3-tests/image/applications $(IMAGE_ARGS)

test-packages: venv packages
	SUITE_BIN=$(RELEASE) PACKAGES=$(TARGET)/packages $(VENV) -m pytest s3-tests/packages
	@echo 'make test-packages: passed.'

test-chart:
	@if ! command -v helm > /dev/null; then \
		$(call skip,helm is missing (see https://helm.sh/docs/intro/install)); \
	else \
		$(PYTHON) s3-tests/make_venv.py .venv-chart s3-tests/chart/requirements.txt; \
		.venv-chart/bin/python -m pytest s3-tests/chart; \
	fi

libraries: release
	@$(PYTHON) s3-tests/make_venv.py .venv-libraries s3-tests/libraries/requirements.txt
	SUITE_BIN=$(RELEASE) .venv-libraries/bin/python -m pytest s3-tests/libraries

verify: venv
	$(VENV) -m ruff format --check
	cargo fmt --all --check
	cargo clippy --locked --workspace --all-targets -- -D warnings
	cargo test --locked -p tidy
	@echo 'make verify: passed.'

fix: venv
	$(VENV) -m ruff format
	cargo clippy --locked --workspace --all-targets --fix --allow-dirty --allow-staged
	cargo fmt --all

s3-tests: release
	@test -n '$(S3_TESTS)' || { echo 'S3_TESTS is not set; run make s3-tests S3_TESTS=<checkout of github.com/ceph/s3-tests>' >&2; exit 2; }
	$(PYTHON) s3-tests/ceph/run.py --checkout '$(S3_TESTS)' --bin $(RELEASE) $(S3_TESTS_ARGS)

fuzz:
	for name in $(FUZZ); do \
		cd $(CURDIR)/gateway/$$([[ $$name == ozone_* ]] && echo ozone || echo core); \
		mkdir -p fuzz/corpus/$$name; \
		cargo +nightly fuzz run $$name fuzz/corpus/$$name fuzz/seeds/$$name -- -max_total_time=$(FUZZ_SECONDS) -max_len=4096; \
	done

# A debug build of the simulation is ten times slower.
sim-program:
	cargo build --profile sim --locked -p sim

# The last command checks that runs can be repeated.
sim: sim-program
	$(SIM) run --seeds $(SIM_SEEDS) --require-coverage --scenario cluster
	$(SIM) run --seeds 1..41 --require-coverage --scenario raft
	$(SIM) crash-points
	$(SIM) run --seeds 1..21 --seconds 5 --twice

sim-mutants: sim-program
	$(SIM) mutants --seeds 1..2001

# `make test` runs the same tests with fewer sequences.
model = PROPTEST_CASES=$(1) cargo test --locked --workspace $(2) $(3) 2>&1 \
	| grep --invert-match --extended-regexp '^ *(Compiling|Running|Finished|running|$$)| 0 passed; 0 failed'; \
	echo '$(3): $(1) sequences'
models:
	@$(call model,19000,--test random,the_namespace_behaves_like_a_simple_model)
	@$(call model,1000,--lib,any_history_keeps_exactly_the_acknowledged_blocks)

# For example, PROVE_ARGS='--seeds 100 --parts seeds'.
prove: drill-programs
	cd s3-tests && ../$(VENV) -m drills.prove --bin $(RELEASE) --results $(TARGET)/prove $(PROVE_ARGS)

# The drills check their histories with the simulation, which they expect next to the server.
drill-programs: venv release sim-program
	cp --remove-destination $(SIM) $(TARGET)/release/

drill-faults: drill-programs
	cd s3-tests && ../$(VENV) -m drills.faults --bin $(RELEASE) $(DRILL_ARGS)

drill-corruption drill-reclaim drill-rebuild drill-limits drill-upgrade \
		drill-decommission: drill-%: drill-programs
	cd s3-tests && ../$(VENV) -m drills.$* --bin $(RELEASE) $(DRILL_ARGS)

drill-partition: drill-programs
	cd s3-tests && ../$(VENV) -m drills.partition --bin $(RELEASE) $(DRILL_ARGS)

drill-kill: drill-programs
	cd s3-tests && ../$(VENV) -m drills.kill_server --bin $(RELEASE) $(DRILL_ARGS)

drill-power-cut: drill-programs
	cd s3-tests && ../$(VENV) -m drills.power_cut --bin $(RELEASE) $(DRILL_ARGS)

drill-failover: drill-programs
	cd s3-tests && ../$(VENV) -m drills.failover --bin $(RELEASE) $(DRILL_ARGS)

drill-leader: drill-programs
	cd s3-tests && ../$(VENV) -m drills.leader --bin $(RELEASE) $(DRILL_ARGS)

drill-outages: drill-programs
	cd s3-tests && ../$(VENV) -m drills.outages --bin $(RELEASE) $(DRILL_ARGS)

drill-catchup: drill-programs
	cd s3-tests && ../$(VENV) -m drills.catchup --bin $(RELEASE) $(DRILL_ARGS)
