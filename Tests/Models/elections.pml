/* Elections of one partition with three replicas, after power losses.
 *
 * Covers: logs that diverge, clean elections, the comparison of unconfirmed members, the comparison of suspects, unregistered brokers, a
 * cluster without the ELR, and one disk that is an old copy. Each unclean stop may be under either flush policy.
 * Leaves out: late metadata and the flush protocol (isr.pml), reassignment, retention, unclean elections, and a replica that restarts
 * between its response and the election. A truncation is durable at once. Only a leader that writes uses up an epoch.
 * Follows: ReplicaComparison, PartitionPlan, ElectUncleanLeader, RegisterBroker, UnregisterBroker.
 *
 * Broken variants:
 *   LAST_LEADER_UNCOMPARED   The last known leader is elected without a comparison.
 *   HIGHEST_OF_ALL           The highest (epoch, end offset) of all replicas wins; see figure 8 of the Raft paper.
 *   FORMER_MEMBER_MISSING    A majority is enough, although a former member has not returned.
 *   FORMER_MEMBERS_ONLY      The best former member wins, although another log extends its log.
 *   SUSPECT_IS_UNCONFIRMED   A replica that may have lost committed records stays in the ELR.
 *   TRUSTS_OLD_COMMITS       A replica wins for a committed record that an earlier election gave up.
 *   IGNORES_WITNESSES        An unconfirmed member wins, although a replica knows of a committed record that it lacks.
 *   CUTS_LONGER_SUSPECT      An unconfirmed member wins, although a suspect's log extends its log.
 *   GUESSES_BETWEEN_FORKS    Of two diverging logs that both extend the best former member's, the higher one wins.
 *   WITNESS_BY_OFFSET        The same, and a log counts as having a committed record if its end and its epoch are high enough.
 */
#include "common.pml"

#ifndef RECORDS
#define RECORDS 2       /* the length of a log; at most 3 */
#endif
#ifndef EPOCHS
#define EPOCHS 2        /* leaders that write; at most 3 */
#endif
#ifndef MINIMUM
#define MINIMUM 2       /* min.insync.replicas */
#endif
#ifndef ELR
#define ELR 1
#endif
#ifndef OLD_COPY
#define OLD_COPY 0      /* 1: the policy is fsync, and one disk may lose synced records; 2: the same under either policy */
#endif

#define N 3
#define ALL (only(N) - 1)
#define NOBODY N

/* A log has two bits for each record: the record's leader epoch, from 1. */
#define at(log, offset) (((log) >> 2 * (offset)) & 3)
#define prefix(log, size) ((log) & ((1 << 2 * (size)) - 1))
#define size(log) (((log) > 0) + ((log) > 3) + ((log) > 15))
#define lastEpoch(log) ((log) > 15 -> (log) >> 4 : ((log) > 3 -> (log) >> 2 : (log)))
#define rank(log) (4 * lastEpoch(log) + size(log))
#define extends(log, other) (prefix(log, size(other)) == (other))
#define firstRecord(log) (prefix(log, 1) -> 0 : (prefix(log, 2) -> 1 : ((log) -> 2 : 3)))
/* The number of records that two logs have in common. */
#define shared(log, other) min(size(log), firstRecord((log) ^ (other)))

/* The controller. `unconfirmed` is a part of the ELR. */
byte leader = 0, isr = ALL, elr, unconfirmed, suspects, lastLeader;
byte lossEpoch;         /* the first epoch after the last election that may have lost records */

/* The brokers. */
byte running = ALL, logs[N];
byte known[N];          /* the records below each replica's high watermark */
byte epoch;
bool hasWritten;        /* by the present leader */

/* What only the checks know. */
byte committed;
bool hasOldCopy;

bool electedLacksRecord, cutsFormerMember, cutsKnownRecord, cutsRunningReplica;
hidden byte i, best, base, contenders, gone, kept, isLossy;

#define formerMembers (isr | elr | suspects | lastLeader)
#define knowsOfCommit(n) (known[n] && lastEpoch(known[n]) >= lossEpoch)

inline settle() {
  if :: ELR && count(isr) >= MINIMUM -> elr = 0; suspects = 0 :: else fi;
  if :: ELR -> elr = elr & ~isr; suspects = suspects & ~isr :: else -> elr = 0; suspects = suspects & isr fi;
  unconfirmed = unconfirmed & elr
}

/* `mayLose`: the suspects were compared, so the committed records may be gone from every log. */
inline elect(n, mayLose) {
  printf("controller: elects %d; logs %o %o %o, committed %o\n", n, logs[0], logs[1], logs[2], committed);
  kept = shared(logs[n], committed);
  /* Invariant 4. */
  forbid(electedLacksRecord, !mayLose && !hasOldCopy && kept < size(committed));
  /* Invariant 7. With an old copy, it holds only for records that a running replica knows to be committed. */
  for (i : 0 .. N - 1) {
    if
    :: shared(logs[i], committed) > kept ->
       forbid(cutsFormerMember, !hasOldCopy && has(formerMembers, i));
       forbid(cutsFormerMember, has(running & suspects, i) && has(unconfirmed, n) && extends(logs[i], logs[n]));
       forbid(cutsKnownRecord, has(running, i) && knowsOfCommit(i) && shared(known[i], committed) > kept);
       forbid(cutsRunningReplica, !hasOldCopy && has(running, i))
    :: else
    fi
  };
  committed = prefix(committed, kept);
  if :: mayLose -> lossEpoch = epoch + 1; elr = 0; suspects = 0 :: else fi;
  if :: mayLose || !has(isr, n) -> isr = only(n) :: else fi;
  leader = n; lastLeader = 0; hasWritten = false;
  settle()
}

inline fence(brokers) {
  gone = brokers;
  printf("controller: fences set %d\n", gone);
  running = running & ~gone;
  if
  :: ELR || (isr & ~gone) -> elr = elr | isr & gone; isr = isr & ~gone
  :: else               /* Without the ELR, the last members stay in the ISR. */
  fi;
  if
  :: leader != NOBODY && has(gone, leader) -> lastLeader = (ELR && !isr -> only(leader) : 0); leader = NOBODY; hasWritten = false
  :: else
  fi;
  settle()
}

inline findBest(candidates) {
  best = NOBODY;
  for (i : 0 .. N - 1) {
    if :: has(candidates, i) && (best == NOBODY || rank(logs[i]) > rank(logs[best])) -> best = i :: else fi
  }
}

#define cleanCandidates (running & (isr -> isr & ~suspects : elr & ~unconfirmed))
#define needsComparison (leader == NOBODY && !cleanCandidates)
#define hasMajority (2 * count(running) > N)

#ifdef FORMER_MEMBER_MISSING
#define haveReturned (formerMembers & running & ~unconfirmed)
#else
#define haveReturned ((formerMembers & ~unconfirmed) && isSubset(formerMembers, running))
#endif

#ifdef TRUSTS_OLD_COMMITS
#define isWitness(n) known[n]
#else
#define isWitness(n) knowsOfCommit(n)
#endif

/* Enough for a former member's log, which cannot diverge from the committed records. */
#define endsBefore(log, records) (size(records) > size(log) || lastEpoch(records) > lastEpoch(log))
#ifdef WITNESS_BY_OFFSET
#define contains(log, records) (extends(log, records) || records != logs[best] && !endsBefore(log, records))
#else
#define contains(log, records) extends(log, records)
#endif

inline compareUnconfirmed() {
  findBest(unconfirmed & running);
#ifndef IGNORES_WITNESSES
  for (i : 0 .. N - 1) {
    if :: best != NOBODY && has(running, i) && knowsOfCommit(i) && endsBefore(logs[best], known[i]) -> best = NOBODY :: else fi
  }
#endif
}

inline preferLongerSuspect() {
  base = logs[best];
  contenders = 0;
  for (i : 0 .. N - 1) {
    if :: has(running & suspects, i) && logs[i] != base && extends(logs[i], base) -> contenders = contenders | only(i) :: else fi
  };
#ifndef CUTS_LONGER_SUSPECT
  if :: contenders -> findBest(contenders) :: else fi
#endif
}

inline compareSuspects() {
#if defined(HIGHEST_OF_ALL)
  findBest(running)
#elif defined(FORMER_MEMBERS_ONLY)
  findBest(formerMembers & running)
#else
  findBest(formerMembers & running);
  base = logs[best];
  /* The contenders have all of that log, and all that a running replica knows to be committed. */
  for (i : 0 .. N - 1) { if :: has(running, i) && isWitness(i) && endsBefore(base, known[i]) -> base = known[i] :: else fi };
  contenders = 0;
  for (i : 0 .. N - 1) { if :: has(running, i) && contains(logs[i], base) -> contenders = contenders | only(i) :: else fi };
  findBest(contenders);
#if !defined(GUESSES_BETWEEN_FORKS) && !defined(WITNESS_BY_OFFSET)
  /* If two contenders diverge, either may have the committed records. */
  for (i : 0 .. N - 1) { if :: best != NOBODY && has(contenders, i) && !extends(logs[best], logs[i]) -> best = NOBODY :: else fi }
#endif
#endif
}

active proctype controller() {
end:
  do
  :: d_step { count(isr & running) > 1 -> fence(isr & running) }
  :: d_step {
       needsComparison ->
       best = NOBODY; isLossy = false;
       if :: hasMajority -> compareUnconfirmed() :: else fi;
       if :: best != NOBODY -> preferLongerSuspect() :: else fi;
       if :: best == NOBODY && haveReturned && hasMajority -> isLossy = true; compareSuspects() :: else fi;
#ifdef LAST_LEADER_UNCOMPARED
       if :: (lastLeader & running) && isSubset(elr, lastLeader) -> isLossy = true; findBest(lastLeader) :: else fi;
#endif
       if :: best != NOBODY -> elect(best, isLossy) :: else fi
     }
  od
}

#define me (_pid - 1)
#define isFollower (leader != NOBODY && leader != me && has(running, me))
#define follows(n) extends(logs[leader], logs[n])
#define confirms(n) (!has(isr, n) || follows(n) && logs[n] > known[leader])
/* The follower has all that earlier leaders left in the leader's log. */
#define isPastEpochStart (logs[me] == logs[leader] || hasWritten && at(logs[leader], size(logs[me])) == epoch)

inline cutLastRecord() {
  logs[me] = prefix(logs[me], size(logs[me]) - 1);
  known[me] = min(known[me], logs[me])
}

active [N] proctype broker() {
  bool isSuspect;
end:
  do
  :: d_step {
       leader == me && size(logs[me]) < RECORDS && (hasWritten || epoch < EPOCHS) ->
       epoch = epoch + !hasWritten;
       hasWritten = true;
       logs[me] = logs[me] | epoch << 2 * size(logs[me]);
       printf("broker %d: appends in epoch %d\n", me, epoch)
     }
  :: d_step {
       leader == me && count(isr) >= MINIMUM && confirms(0) && confirms(1) && confirms(2) ->
       known[me] = prefix(logs[me], size(known[me]) + 1);
       if :: known[me] > committed -> committed = known[me] :: else fi;
       printf("broker %d: commits %d records with ISR %d\n", me, size(known[me]), isr)
     }
  :: d_step {
       isFollower && !follows(me) ->
       do :: !follows(me) -> cutLastRecord() :: else -> break od;
       printf("broker %d: truncates\n", me)
     }
  :: d_step {
       isFollower && follows(me) && logs[me] != logs[leader] ->
       logs[me] = prefix(logs[leader], size(logs[me]) + 1);
       printf("broker %d: fetches\n", me)
     }
  :: d_step {
       isFollower && follows(me) && known[me] < min(known[leader], logs[me]) ->
       known[me] = min(known[leader], logs[me]);
       printf("broker %d: learns the high watermark\n", me)
     }
  :: d_step {
       isFollower && !has(isr, me) && follows(me) && logs[me] >= known[leader] && isPastEpochStart ->
       isr = isr | only(me);
       settle();
       printf("broker %d: joins the ISR\n", me)
     }
  :: d_step { leader == NOBODY && has(cleanCandidates, me) -> best = me; elect(best, false) }
  :: d_step { has(running, me) -> fence(only(me)) }
  :: d_step { !has(running, me) -> running = running | only(me); printf("broker %d: returns with its log\n", me) }
  /* A return after an unclean stop. Under fsync, the broker loses only records that it has not reported. */
  :: atomic {
       !has(running, me) ->
       if :: OLD_COPY != 1 -> isSuspect = true :: ELR fi;
       do
       :: d_step { logs[me] && (isSuspect || !extends(committed, logs[me])) -> cutLastRecord() }
       :: d_step { OLD_COPY && !hasOldCopy && logs[me] -> hasOldCopy = true; cutLastRecord() }
       :: d_step { known[me] -> known[me] = prefix(known[me], size(known[me]) - 1) }
       :: break
       od;
       d_step {
         printf("broker %d: returns uncleanly with %d records, under os %d\n", me, size(logs[me]), isSuspect);
         running = running | only(me);
#ifdef SUSPECT_IS_UNCONFIRMED
         isSuspect = false;
#endif
         if
         :: !ELR -> if :: isr == only(me) -> suspects = isr :: else -> isr = isr & ~only(me) fi
         :: ELR && isSuspect -> suspects = suspects | elr & only(me); elr = elr & ~only(me)
         :: else -> unconfirmed = unconfirmed | only(me)
         fi;
         isSuspect = false;
         settle()
       }
     }
  :: d_step {
       ELR && !OLD_COPY && !has(running, me) && has(formerMembers, me) ->
       printf("controller: unregisters %d\n", me);
       elr = elr & ~only(me); suspects = suspects & ~only(me); lastLeader = lastLeader & ~only(me);
       settle()
     }
  od
}
