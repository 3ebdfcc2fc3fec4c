// All consumer and share groups, with how far they are behind.

import { lagSources, lagTable } from './lag.js';
import { notes } from './parts.js';

export default {
  title: () => 'Consumer groups',
  search: 'Search groups',
  // The plain list stands in while the lag is slow or fails.
  sources: (_parts, _choices, documents) => ({ groups: { path: '/api/groups', every: 10_000 }, ...lagSources(documents) }),
  view: (documents, context) => [
    notes(context.live, 'lag', 'the lag'),
    lagTable(documents.lag?.rows ?? documents.groups, context,
      'No consumer groups. A group appears when a consumer with a group.id connects.'),
  ],
};

/** Of all its partitions: the records together, and the longest time. Null is not known. */
export function lag(group) {
  const known = group?.offsets.filter((each) => each.lag !== null) ?? [];
  return {
    lag: known.length > 0 ? known.reduce((sum, each) => sum + each.lag, 0) : null,
    behind: known.some((each) => each.lagMs !== null) ? Math.max(...known.map((each) => each.lagMs ?? 0)) : null,
    isPartial: group?.offsets.some((each) => each.lag === null && each.problem) ?? false,
  };
}
