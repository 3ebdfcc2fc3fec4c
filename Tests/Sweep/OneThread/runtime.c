// Memory and reference counts for a process of one thread, linked in front of the C library's and Swift's own. It knows the layout of
// objects in Swift 6 on x86-64 Linux; `sweep.py compare` shows whether a run still is what it is without it.
#define _GNU_SOURCE
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>

#define likely(condition) __builtin_expect(!!(condition), 1)
#define apart __attribute__((noinline))

// Memory: a list of free blocks for each class of sizes, in one region of huge pages. Nothing goes back to the system.

enum { page_bits = 16, class_count = 256, small_max = 1024, small_classes = small_max / 16 + 1 };
#define region_start ((uintptr_t)1 << 45)
#define region_size ((size_t)8 << 30)

static void *free_blocks[class_count];
static size_t block_size[class_count];
static struct { uintptr_t next, end; } untouched[class_count];
static uint8_t class_of_page[region_size >> page_bits];
static size_t region_used;

// Steps of 16 bytes up to `small_max`, then four for each doubling.
static inline unsigned class_of_size(size_t size) {
  if (likely(size <= small_max)) return (size + 15) / 16;
  unsigned bits = 63 - __builtin_clzl(size - 1);
  return small_classes + (bits - 10) * 4 + ((size - 1) >> (bits - 2) & 3);
}

static size_t size_of_class(unsigned class) {
  if (class < small_classes) return class ? class * 16 : 16;
  return (size_t)(5 + (class - small_classes) % 4) << (8 + (class - small_classes) / 4);
}

static inline unsigned class_of_block(void *block) { return class_of_page[((uintptr_t)block - region_start) >> page_bits]; }

static void *map_huge(uintptr_t place, size_t size, int protection) {
  void *pages = mmap((void *)place, size, protection, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED_NOREPLACE, -1, 0);
  if (pages == MAP_FAILED) __builtin_trap();
  madvise(pages, size, MADV_HUGEPAGE);
  return pages;
}

static apart void *new_block(unsigned class) {
  if (!region_used) map_huge(region_start, region_size, PROT_READ | PROT_WRITE);
  size_t size = block_size[class] = size_of_class(class);
  if (untouched[class].next + size > untouched[class].end) {
    size_t pages = __builtin_align_up(size, 1 << page_bits);
    if (pages > region_size - region_used) __builtin_trap();
    class_of_page[region_used >> page_bits] = class;
    untouched[class].next = region_start + region_used;
    region_used += pages;
    untouched[class].end = region_start + region_used;
  }
  untouched[class].next += size;
  return (void *)(untouched[class].next - size);
}

static inline void *take(size_t size) {
  unsigned class = class_of_size(size);
  void **block = free_blocks[class];
  if (!likely(block)) return new_block(class);
  free_blocks[class] = *block;
  return block;
}

static inline void give_back(void *block) {
  unsigned class = class_of_block(block);
  *(void **)block = free_blocks[class];
  free_blocks[class] = block;
}

apart void *malloc(size_t size) { return take(size); }
apart void *calloc(size_t count, size_t size) { return memset(take(count * size), 0, count * size); }
apart void free(void *block) { if ((uintptr_t)block - region_start < region_size) give_back(block); }
size_t malloc_usable_size(void *block) { return block ? block_size[class_of_block(block)] : 0; }

apart void *realloc(void *old, size_t size) {
  if (!old) return take(size);
  if (size <= malloc_usable_size(old)) return old;
  void *new = memcpy(take(size), old, malloc_usable_size(old));
  give_back(old);
  return new;
}

// A block whose size is a power of two lies at a multiple of it, up to a page.
apart void *memalign(size_t alignment, size_t size) {
  if (alignment <= 16) return take(size);
  while (alignment < size) alignment *= 2;
  return take(alignment);
}
apart void *aligned_alloc(size_t alignment, size_t size) { return memalign(alignment, size); }
apart int posix_memalign(void **block, size_t alignment, size_t size) { return *block = memalign(alignment, size), 0; }

// A run goes through megabytes of code again and again: on huge pages it misses the TLB less. Profilers lose the names by it.
__attribute__((constructor)) static void move_code_to_huge_pages(void) {
  extern char __executable_start[], etext[];
  size_t size = __builtin_align_down((size_t)(etext - __executable_start), 2 << 20) + (2 << 20);
  // The last huge page takes the first data along, and there may be holes between the parts of the program.
  char *copy = map_huge(region_start / 2, size, PROT_READ | PROT_WRITE | PROT_EXEC);
  for (size_t place = 0; place < size; place += 4096)
    if (msync(__executable_start + place, 4096, MS_ASYNC) == 0) memcpy(copy + place, __executable_start + place, 4096);
  mremap(copy, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, __executable_start);
}

// Reference counts. From the top: a bit that says that they are in a side table or that the object is immortal, 30 bits for the strong
// references beyond the first, one for an object that is ending, 31 for the unowned ones, and one that is always set.

typedef struct { void **type; int64_t counts; } Object;
typedef __attribute__((swiftcall)) void (*Destructor)(__attribute__((swift_context)) Object *);
#define one_strong ((int64_t)1 << 33)
#define ending ((int64_t)1 << 32)
#define newborn 3

void swift_nonatomic_release(Object *);
void swift_unownedRelease(Object *);

static inline bool is_counted(void *reference) { return (intptr_t)reference > 0; }
static inline bool is_immortal(Object *object) { return (uint32_t)object->counts == UINT32_MAX; }
static inline int64_t *side_counts(Object *object) { return (int64_t *)(((uint64_t)object->counts << 3) + 16); }
// Strings keep flags in their references; the highest stays, as it says that there is nothing to count.
static inline Object *untagged(void *reference) { return (Object *)((uintptr_t)reference & 0x80FFFFFFFFFFFFF8); }

static inline void add(Object *object, int64_t count) {
  if (!is_counted(object)) return;
  if (likely(object->counts >= 0)) object->counts += count * one_strong;
  else if (!is_immortal(object)) *side_counts(object) += count * one_strong;
}

static apart void release_slowly(Object *object) {
  if (likely(object->counts >= 0)) {
    object->counts |= ending;
    ((Destructor)object->type[-2])(object);
  } else if (*side_counts(object) >= one_strong) {
    *side_counts(object) -= one_strong;
  } else {
    swift_nonatomic_release(object);
  }
}

void swift_release(Object *object) {
  if (!is_counted(object)) return;
  if (object->counts >= one_strong) object->counts -= one_strong;
  else if (!is_immortal(object)) release_slowly(object);
}

void swift_release_n(Object *object, uint32_t count) { add(object, 1 - (int64_t)count), swift_release(object); }
Object *swift_retain(Object *object) { return add(object, 1), object; }
Object *swift_retain_n(Object *object, uint32_t count) { return add(object, count), object; }
void *swift_bridgeObjectRetain(void *reference) { return add(untagged(reference), 1), reference; }
void *swift_bridgeObjectRetain_n(void *reference, int count) { return add(untagged(reference), count), reference; }
void swift_bridgeObjectRelease(void *reference) { swift_release(untagged(reference)); }
void swift_bridgeObjectRelease_n(void *reference, int count) { swift_release_n(untagged(reference), count); }

bool swift_isUniquelyReferenced_nonNull_native(Object *object) {
  if (likely(object->counts >= 0)) return object->counts < ending;
  return !is_immortal(object) && (uint64_t)*side_counts(object) < ending;
}

Object *swift_allocObject(void **type, size_t size, size_t alignment_mask) {
  Object *object = likely(alignment_mask < 16) ? take(size) : memalign(alignment_mask + 1, size);
  *object = (Object){type, newborn};
  return object;
}

void swift_deallocObject(Object *object, size_t size, size_t alignment_mask) {
  if (likely(object->counts >= 0 && (uint32_t)object->counts >> 1 == 1)) give_back(object);
  else swift_unownedRelease(object);
}
void swift_deallocClassInstance(Object *object, size_t size, size_t alignment_mask) { swift_deallocObject(object, size, alignment_mask); }

// The libraries' checks of exclusive access; the worker's own code is compiled without them.
void swift_beginAccess(void *place, void *scratch, uintptr_t flags, void *caller) {}
void swift_endAccess(void *scratch) {}
