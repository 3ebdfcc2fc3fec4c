# From rewritten sources to the worker. `build.py` runs it in .build/sweep, and gives TOOLCHAIN, MODULE_MAPS and targets.mk.
include targets.mk
MAKEFLAGS += --no-builtin-rules
.SILENT:
.SECONDARY:
.DELETE_ON_ERROR:

# In the language of Swift 5, which does not mind what the mutex of one thread lets through. The package's own build checks all that.
SWIFTC := swiftc -O -wmo -cross-module-optimization -lto=llvm-thin -enforce-exclusivity=unchecked -DAPUS_MUTANTS \
  -swift-version 5 -enable-upcoming-feature ImplicitOpenExistentials -suppress-warnings -package-name apus \
  -module-cache-path cache/modules -I modules -I ../release/Modules $(MODULE_MAPS:%=-Xcc -fmodule-map-file=%)
FLAGS_OneThread := -enable-experimental-feature RawLayout -enable-builtin-module
CLANG := $(TOOLCHAIN)/bin/clang -O2 -flto=thin
STATIC := $(TOOLCHAIN)/lib/swift_static/linux
LINK = $(CLANG) -no-pie -fuse-ld=lld -Wl,--thinlto-cache-dir=cache/link,--gc-sections,-z,nostart-stop-gc,-z,keep-text-section-prefix \
  -Wl,--allow-multiple-definition $(STATIC)/x86_64/swiftrt.o $^ libraries.a -L$(STATIC) -lswiftCore -lswift_Concurrency \
  -lswift_StringProcessing -lswift_RegexParser -lswiftSynchronization -lswiftGlibc -lswiftDispatch -lswift_Builtin_float -ldispatch \
  -lBlocksRuntime -lisal -lzstd -llz4 -lsnappy -lz -lstdc++ -lm -o $@

modules/%.bc:
	echo "compiling $*"; mkdir -p modules
	$(SWIFTC) $(FLAGS_$*) $(if $(filter Worker,$*),,-parse-as-library) -module-name $* $(filter %.swift,$^) \
	  -emit-module -emit-module-path modules/$*.swiftmodule -emit-bc -o $@
	touch $@

# The compiler leaves one alone that has not changed, and then those who import it are not compiled again.
modules/%.swiftmodule: modules/%.bc ;

runtime.o: ../../Tests/Sweep/OneThread/runtime.c
	$(CLANG) -fno-strict-aliasing -c $< -o $@

modules/%.counting.o: modules/%.bc
	$(CLANG) -w -fprofile-generate -c $< -o $@

counting-worker: $(TARGETS:%=modules/%.counting.o)
	$(LINK) -fprofile-generate -Wl,--lto-O1

profile: $(if $(wildcard profile),,counting-worker)
	echo "taking a profile"
	LLVM_PROFILE_FILE=profile.raw ./counting-worker --seeds 16 --seconds 75 --load mixed >/dev/null
	$(TOOLCHAIN)/bin/llvm-profdata merge -o $@ profile.raw

modules/%.guided.o: modules/%.bc profile
	$(CLANG) -w -fprofile-use=profile -c $< -o $@

worker: runtime.o $(TARGETS:%=modules/%.guided.o)
	echo "linking"
	$(LINK)
