.PHONY: install uninstall deb tarball stage-image release-tag release-packages release-check release-images release-chart \
  release-checksums release-push release-publish

PREFIX ?= /usr/local
DIST ?= .build/dist
VERSION = $(shell sed -n 's/.*let version: String = "\(.*\)"/\1/p' Sources/Tools/BuildInfo/BuildInfo.swift)
RELEASE_STEP = DIST="$(DIST)" VERSION="$(VERSION)" DOCKER="$(DOCKER)" Packaging/release

# The existing binaries are used if BROKER_BINARY names them, if swift is not on PATH, or under sudo in another user's checkout,
# where a build would leave files that belong to root.
BUILD_FIRST := $(if $(BROKER_BINARY),,$(shell command -v swift >/dev/null && { [ -z "$${SUDO_USER:-}" ] || [ -O . ]; } && echo build))

install: $(BUILD_FIRST) ## install apus, shell completions and the man page under PREFIX (default /usr/local)
	@PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" Packaging/install

uninstall: ## remove what `make install` put under PREFIX; data is kept
	@PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" Packaging/uninstall

deb: $(BUILD_FIRST) ## a Debian package with a systemd service, in .build/deb
	@Packaging/build-deb

tarball: $(BUILD_FIRST) ## an archive that runs without Swift or an installation, in .build/dist
	@DIST="$(DIST)" Packaging/build-tarball

stage-image: $(BUILD_FIRST)
	@Docker/stage

# The steps of .github/workflows/release.yml, in order.
release-tag: ## fail unless TAG is the source's version with a leading v
	@$(RELEASE_STEP) tag

release-packages: $(BUILD_FIRST) ## the tarball and the Debian package, in .build/dist
	@$(RELEASE_STEP) packages

release-check: $(BUILD_FIRST) ## test the build that ships: its tarball, its linking, a cluster and the released formats
	@.ci/setup test
	BROKER_BINARY=$${BROKER_BINARY:-$$PWD/$(APUS)} $(PYTEST) -m 'not long' Tests/Install/test_{tarball,linked_constants,executables}.py \
	  Tests/Cluster/test_{cluster,second_release,third_release,fourth_release}.py

release-images: image ## the images as a file for `docker load`, in .build/dist
	@$(RELEASE_STEP) images

release-chart: ## the Helm chart, set to this version's image in REGISTRY, in .build/dist
	@$(RELEASE_STEP) chart

release-checksums: ## SHA256SUMS of the files in .build/dist
	@$(RELEASE_STEP) checksums

release-push: ## push the images of all architectures in .build/dist, and the chart, to REGISTRY
	@$(RELEASE_STEP) push

release-publish: ## create the GitHub release TAG with the files in .build/dist
	@$(RELEASE_STEP) publish
