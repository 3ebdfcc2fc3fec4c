// The ACLs.

import { button } from './changes.js';
import { h } from './dom.js';
import { actionColumn, table } from './table.js';
import { securityTabs } from './users.js';

/** The operations that apply to each resource type, besides ALL. */
const operations = {
  TOPIC: ['READ', 'WRITE', 'DESCRIBE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  GROUP: ['READ', 'DESCRIBE', 'DELETE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  CLUSTER: ['DESCRIBE', 'CREATE', 'ALTER', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'CLUSTER_ACTION', 'IDEMPOTENT_WRITE'],
  TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE', 'TWO_PHASE_COMMIT'],
  DELEGATION_TOKEN: ['DESCRIBE'],
  USER: ['CREATE_TOKENS', 'DESCRIBE_TOKENS'],
};

const resource = (acl) => `${acl.resourceType} ${acl.name}${acl.patternType === 'PREFIXED' ? ' (prefix)' : ''}`;
const access = (acl) => `${acl.permission} ${acl.operation}`;
const principal = (acl) => `${acl.principal}${acl.host === '*' ? '' : ` from ${acl.host}`}`;

const ownAccess = (user, permission) => (acl) => user && acl.permission === permission
  && [`User:${user}`, 'User:*'].includes(acl.principal) && 'This ACL applies to your own login. You can lose access.';

export default {
  title: () => 'ACLs',
  section: () => 'security',
  tabs: securityTabs,
  search: 'Search ACLs',
  sources: () => ({ acls: { path: '/api/acls', every: 5000 } }),
  view: ({ acls }, { choices, writes, live, user }) => [
    writes && h('div', { class: 'choices' }, create(live, user)),
    table({
      noun: 'ACL', rows: acls, choices: { sort: 'Principal', ...choices }, key: (acl) => JSON.stringify(acl),
      columns: [
        { title: 'Principal', value: principal },
        { title: 'Access', value: access, cell: (acl) => h('span', { class: acl.permission === 'DENY' && 'bad' }, access(acl)) },
        { title: 'Resource', value: resource },
        ...actionColumn(writes, (acl) => button(live, {
          name: 'Delete the ACL', short: 'Delete', subject: `${access(acl)} on ${resource(acl)} for ${principal(acl)}`,
          action: 'acls/delete', isDangerous: true, body: () => acl, warning: ownAccess(user, 'ALLOW'),
        })),
      ],
    }),
  ],
};

const create = (live, user) => button(live, {
  name: 'Add an ACL', action: 'acls', warning: ownAccess(user, 'DENY'),
  fields: ({ resourceType = 'TOPIC' }) => [
    { name: 'principal', label: 'Principal', placeholder: 'User:alice', pattern: '.+:.+', title: 'a type and a name, as in User:alice' },
    { name: 'permission', label: 'Permission', options: ['ALLOW', 'DENY'] },
    { name: 'resourceType', label: 'Resource type', options: Object.keys(operations) },
    resourceType !== 'CLUSTER' && { name: 'name', label: 'Resource name', placeholder: 'a name, a prefix, or * for all' },
    resourceType !== 'CLUSTER' && { name: 'patternType', label: 'Pattern', options: ['LITERAL', 'PREFIXED'] },
    { name: 'operation', label: 'Operation', key: resourceType, options: [...operations[resourceType], 'ALL'] },
    { name: 'host', label: 'Host', value: '*' },
  ],
  body: (values) => ({ name: 'kafka-cluster', patternType: 'LITERAL', ...values }),
});
