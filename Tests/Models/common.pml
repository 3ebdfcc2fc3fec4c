/* Shared by the models. A set of brokers is a bit mask. The invariants have the numbers of Docs/internals/safety.md. */

#define only(n) (1 << (n))
#define has(set, n) (((set) >> (n)) & 1)
#define count(set) (has(set, 0) + has(set, 1) + has(set, 2) + has(set, 3) + has(set, 4))
#define isSubset(set, other) (((set) & ~(other)) == 0)
#define min(a, b) ((a) < (b) -> (a) : (b))

/* Asserts through a variable, so that the verifier prints the name of the fault. With -DFAULT=name, it looks for that fault alone. */
#ifdef FAULT
#define forbid(fault, condition) fault = (condition); assert(!FAULT); fault = false
#else
#define forbid(fault, condition) fault = (condition); assert(!fault)
#endif

/* A `hidden` variable is not part of the state. The models use one only within a single `d_step`. */
