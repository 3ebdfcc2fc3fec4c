.PHONY: install uninstall deb

PREFIX ?= /usr/local

# The existing binaries are used if BROKER_BINARY names them, if swift is not on PATH, or under sudo in another user's checkout,
# where a build would leave files that belong to root.
BUILD_FIRST := $(if $(BROKER_BINARY),,$(shell command -v swift >/dev/null && { [ -z "$${SUDO_USER:-}" ] || [ -O . ]; } && echo build))

install: $(BUILD_FIRST) ## install apus, shell completions and the man page under PREFIX (default /usr/local)
	@PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" Packaging/install

uninstall: ## remove what `make install` put under PREFIX; data is kept
	@PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" Packaging/uninstall

deb: $(BUILD_FIRST) ## a Debian package with a systemd service, in .build/deb
	@Packaging/build-deb
