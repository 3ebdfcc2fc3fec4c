/* Reassignments of one partition, while brokers stop and return.
 *
 * Covers: starting, replacing, completing and cancelling a reassignment, giving up an absent target with or without a substitute, and
 * automatic unclean elections. With REPAIRS, the controller starts the moves itself, and redirects or extends one that waits for a
 * replica which is down. A holder is a member of the ISR or the ELR.
 * Leaves out: racks, late metadata, power loss, unregistered brokers, and changes of the minimum. A log either has every committed record
 * or does not. The controller may give up a target at any time while its broker is down, and gives up one at a time.
 * Follows: PartitionPlan, AlterPartitionReassignments, GiveUpReassignmentTargets, ReplicaRepairer, ElectUncleanLeader.
 *
 * Broken variants:
 *   REVERT_DROPS_HOLDERS     The controller reverts whenever one original replica can lead.
 *   DROPS_ELIGIBLE_TARGET    A substitute replaces a target that is in the ELR.
 *   DROPS_REMOVING_HOLDER    Giving up a target also drops the absent holders that were to be removed.
 *   KEEPS_STALE_REPLICA      Any replica that was to be removed takes the target's place, even if another one is a holder.
 *   COMPLETES_BELOW_MINIMUM  A reassignment completes as soon as the added replicas are in the ISR.
 *   CANCEL_DROPS_HOLDERS     A cancellation is accepted whenever one original replica can lead.
 *   REPAIR_DROPS_HEALTHY     A repair completes while a replica that stays is down, and drops one that is in sync.
 *   ELECTS_ADDING_REPLICA    An automatic unclean election may choose a replica that is being added.
 *   FORGETS_UNFINISHED_COPY  A replica that a replaced reassignment was adding counts as an original one.
 *   DROPS_OFFLINE_COPY       A running replica that is being added can be removed while the partition has no leader.
 */
#include "common.pml"

#ifndef N
#define N 4             /* brokers; at most 5 */
#endif
#ifndef FACTOR
#define FACTOR 2        /* replicas at the start */
#endif
#ifndef MINIMUM
#define MINIMUM 2       /* min.insync.replicas */
#endif
#ifndef REQUESTS
#define REQUESTS 2      /* reassignments that the operator starts */
#endif
#ifndef REPAIRS
#define REPAIRS 0       /* 1 if the reassignments are repairs */
#endif

#define ALL (only(N) - 1)
#define START (only(FACTOR) - 1)

/* The controller. The partition has a leader if the ISR is not empty. */
byte assigned = START, adding, removing, isr = START, elr, requests;

/* The brokers. */
byte running = ALL;
byte complete = START;  /* replicas with every committed record */
byte finished = START;  /* replicas that have been in the ISR since they were assigned */

bool holderLacksRecord, controllerDropsCopies, completionDropsCopies, cancellationDropsCopies, electedUnfinishedCopy, offlineDropsCopy;
hidden byte before, needed, gone, i;

#define holders (isr | elr)
#define original (assigned & ~adding)
#define target (assigned & ~removing)
#define copies count(complete & assigned)
#define canCommit (count(isr) >= min(MINIMUM, count(assigned)))
#define hasOriginalLeader (holders & original & running)

#ifdef COMPLETES_BELOW_MINIMUM
#define isEnough true
#else
#define isEnough (!removing || count(isr & target) >= MINIMUM || isSubset(target, isr))
#endif
#ifdef REPAIR_DROPS_HEALTHY
#define costsCopy false
#else
#define costsCopy (REPAIRS && (isr & removing))
#endif
#define awaited (count(removing) > count(adding) || costsCopy -> target : adding)

/* PartitionPlan.change. `before` has the holders from before the change. */
inline plan() {
  isr = isr & assigned;
  elr = before & assigned & ~isr;
  for (i : 0 .. N - 1) { if :: !isr && has(elr & running, i) -> isr = only(i); elr = elr & ~isr :: else fi };
  if
  :: (adding | removing) && (isr & target) && isEnough && isSubset(awaited, isr) ->
     /* Invariant 6. Nobody has asked for a repair. */
     forbid(controllerDropsCopies, REPAIRS && (isr & removing) && count(isr & target) < FACTOR);
     assigned = target; adding = 0; removing = 0;
     isr = isr & assigned; elr = elr & assigned;
     needed = min(MINIMUM, count(assigned));
     forbid(completionDropsCopies, copies < min(needed, count(before)))
  :: else
  fi;
  if :: canCommit -> elr = 0 :: else fi;
  complete = complete & assigned;
  finished = finished & assigned | isr;
  printf("controller: replicas %d, adding %d, removing %d, ISR %d, ELR %d\n", assigned, adding, removing, isr, elr);
  /* Invariant 1. */
  forbid(holderLacksRecord, !isSubset(holders, complete))
}

/* If no holder returns, a running replica's unfinished copy is all that is left. */
#define losesLastResort(replicas) (!isr && (replicas) & running)
#ifdef DROPS_OFFLINE_COPY
#define mayDrop(replicas) true
#else
#define mayDrop(replicas) (isr || !(replicas))
#endif

inline revert() { forbid(offlineDropsCopy, losesLastResort(adding)); assigned = original; adding = 0; removing = 0 }

#ifdef REVERT_DROPS_HOLDERS
#define mayRevert hasOriginalLeader
#else
#define mayRevert (isSubset(holders, original) || isSubset(original, isr) && count(original) >= MINIMUM)
#endif

#ifdef CANCEL_DROPS_HOLDERS
#define mayCancel hasOriginalLeader
#else
#define mayCancel (mayRevert || count(isr & original) >= MINIMUM)
#endif

#ifdef KEEPS_STALE_REPLICA
#define keepable removing
#else
#define keepable (removing & holders -> removing & holders : removing)
#endif

#ifdef DROPS_ELIGIBLE_TARGET
#define mustStay(n) false
#else
#define mustStay(n) has(elr, n)
#endif

#ifdef ELECTS_ADDING_REPLICA
#define uncleanCandidates (assigned & running)
#else
#define uncleanCandidates (original & running)
#endif

#define isAbsentTarget(n) has(adding & ~running, n)

inline chooseFree(node) {
  if
  :: has(running & ~assigned, 0) -> node = 0
  :: has(running & ~assigned, 1) -> node = 1
  :: has(running & ~assigned, 2) -> node = 2
  :: has(running & ~assigned, 3) -> node = 3
  :: has(running & ~assigned, 4) -> node = 4
  fi
}

/* One process makes every change, so that `plan` is compiled once. */
active proctype cluster() {
  byte n, other, replicas;
end:
  do
  :: d_step { isr && canCommit && complete != isr -> complete = isr; printf("leader: commits with ISR %d\n", isr) }
  :: atomic {
       if :: n = 0 :: n = 1 :: n = 2 :: N > 3 -> n = 3 :: N > 4 -> n = 4 fi;
       if
       :: d_step {
            has(running, n) ->
            printf("broker %d: stops\n", n);
            before = holders; running = running & ~only(n); isr = isr & ~only(n)
          }
       :: d_step { !has(running, n) -> printf("broker %d: returns\n", n); before = holders; running = running | only(n) }
       :: d_step {
            isr && has(assigned & running & ~isr, n) ->
            printf("broker %d: catches up\n", n);
            before = holders; complete = complete | only(n); isr = isr | only(n)
          }
       :: d_step {
            !isr && has(uncleanCandidates, n) ->
            printf("controller: elects %d uncleanly\n", n);
            forbid(electedUnfinishedCopy, !has(finished, n));
            isr = only(n); complete = isr; before = isr
          }
       :: REPAIRS && isr && has(target, n) && (ALL & running & ~assigned) && requests < REQUESTS &&
          (!(adding | removing) || isSubset(adding, isr) && !has(running, n)) ->
          chooseFree(other);
          d_step {
            printf("controller: repairs %d with %d\n", n, other);
            before = holders; requests++;
            assigned = assigned | only(other); adding = adding | only(other); removing = removing | only(n)
          }
       :: REPAIRS && isSubset(adding, isr) && has(target & ~running, n) && (removing & isr) ->
          d_step {
            printf("controller: redirects the repair to %d\n", n);
            before = holders;
            /* The lowest one. */
            gone = removing & isr; gone = gone & -gone;
            removing = removing & ~gone | only(n)
          }
       :: !REPAIRS && n == 0 && requests < REQUESTS ->
          select(replicas : 1 .. ALL);
          printf("operator: reassigns to %d\n", replicas);
          d_step {
            before = holders; requests++;
            /* A rejected request is taken for one that changes nothing. */
            if :: !mayDrop(adding & ~replicas & ~holders) -> replicas = target :: else fi;
            forbid(offlineDropsCopy, losesLastResort(adding & ~replicas & ~holders));
#ifndef FORGETS_UNFINISHED_COPY
            /* A former target goes at once, unless it is a holder. */
            assigned = assigned & ~(adding & ~replicas & ~holders);
#endif
            adding = (adding | ~assigned) & replicas;
            removing = assigned & ~replicas;
            assigned = assigned | replicas
          }
       :: d_step {
            n == 0 && (adding | removing) && mayCancel && mayDrop(adding & (running | holders)) ->
            printf("operator: cancels\n");
            before = holders; revert();
            forbid(cancellationDropsCopies, copies < min(MINIMUM, count(before)))
          }
       :: isAbsentTarget(n) && isr && (ALL & running & ~assigned) ->
          chooseFree(other);
          d_step {
            printf("controller: substitutes %d for %d\n", other, n);
            before = holders;
            if :: mustStay(n) -> removing = removing | only(n) :: else -> assigned = assigned & ~only(n) fi;
            assigned = assigned | only(other);
            adding = adding & ~only(n) | only(other);
            /* Invariant 6. */
            forbid(controllerDropsCopies, copies < count(before))
          }
       :: d_step {
            isAbsentTarget(n) && mayRevert && mayDrop(adding) ->
            printf("controller: reverts for %d\n", n);
            before = holders; revert();
            forbid(controllerDropsCopies, copies < count(before) && (copies < count(assigned) || copies < MINIMUM))
          }
       :: isAbsentTarget(n) && !mayRevert && isr && !has(elr, n) ->
          if
          :: has(keepable, 0) -> replicas = only(0)
          :: has(keepable, 1) -> replicas = only(1)
          :: has(keepable, 2) -> replicas = only(2)
          :: has(keepable, 3) -> replicas = only(3)
          :: has(keepable, 4) -> replicas = only(4)
          :: else
          fi;
          d_step {
            printf("controller: drops %d and keeps set %d\n", n, replicas);
            before = holders;
            /* The holders that the operator's plan would have ended with. */
            needed = min(count(before), count(before & target) + 1);
            removing = removing & ~replicas;
#ifdef DROPS_REMOVING_HOLDER
            gone = only(n) | removing & ~running;
#else
            gone = only(n) | removing & ~running & ~holders;
#endif
            assigned = assigned & ~gone; adding = adding & ~gone; removing = removing & ~gone;
            forbid(controllerDropsCopies, copies < count(before) || count(complete & target) < needed)
          }
       fi;
       d_step { plan(); n = 0; other = 0; replicas = 0 }
     }
  od
}
