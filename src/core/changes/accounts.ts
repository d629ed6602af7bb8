// Compares the local users and groups. No detail contains a password hash.
import { type SystemRecord, linesOf } from './record.ts';
import { type Difference, differingEntries, kindOf, transition } from './report.ts';

type Table = ReadonlyMap<string, readonly string[]>;

const shownFields = ['UID', 'group', 'comment', 'home', 'shell'] as const;

interface User extends Record<(typeof shownFields)[number] | 'password' | 'expiry', string> {
  readonly groups: readonly string[];
}

export const accountFiles = ['/etc/passwd', '/etc/group', '/etc/shadow', '/etc/gshadow'];

export function* compareAccounts(before: SystemRecord, after: SystemRecord): Generator<Difference> {
  const [oldUsers, users] = [readUsers(before), readUsers(after)];
  for (const [name, old, current] of differingEntries(oldUsers, users)) {
    const details = current === undefined ? [] : describeUser(old, current);
    if (details.length > 0 || current === undefined) yield { kind: kindOf(old, current), name, details };
  }
  for (const [name, old, current] of differingEntries(readTable(before, 'group'), readTable(after, 'group'))) {
    const kind = kindOf(old, current);
    const details = old?.[1] === current?.[1] ? [] : [`GID ${transition(old?.[1], current?.[1])}`];
    // A member without a local account has no line of its own.
    const [oldMembers, members] = [old, current].map((group) =>
      membersOf(group)
        .filter((member) => !oldUsers.has(member) && !users.has(member))
        .join(' '),
    );
    if (oldMembers !== members) details.push(`members ${transition(oldMembers, members)}`);
    const isImplied = kind !== 'modified' && oldUsers.has(name) !== users.has(name);
    if (details.length > 0) yield { kind, name: `group ${name}`, details, isImplied };
  }
}

/** Returns a function that turns `UID:GID` into names, because a recreated node can assign other numbers. */
export function ownerNames(record: SystemRecord): (ids: string) => string {
  const names = ['passwd', 'group'].map((file) => namesById(readTable(record, file)));
  return (ids) =>
    ids
      .split(':')
      .map((id, index) => names[index]?.get(id) ?? id)
      .join(':');
}

function describeUser(old: User | undefined, user: User): readonly string[] {
  const details: string[] = [];
  for (const field of old === undefined ? (['UID', 'shell'] as const) : shownFields)
    if (old?.[field] !== user[field]) details.push(`${field} ${transition(old?.[field], user[field])}`);
  for (const group of user.groups) if (old?.groups.includes(group) !== true) details.push(`joined ${group}`);
  for (const group of old?.groups ?? []) if (!user.groups.includes(group)) details.push(`left ${group}`);
  const isLocked = /^[!*]/u.test(user.password);
  if (old === undefined ? !isLocked : old.password !== user.password)
    details.push(isLocked ? 'password locked' : `password ${user.password === '' ? 'empty' : 'set'}`);
  if (old !== undefined && old.expiry !== user.expiry) details.push('expiry changed');
  return details;
}

function readUsers(record: SystemRecord): ReadonlyMap<string, User> {
  const [groupTable, shadow] = [readTable(record, 'group'), readTable(record, 'shadow')];
  const groupNames = namesById(groupTable);
  const memberships = new Map<string, readonly string[]>();
  for (const [group, fields] of groupTable)
    for (const member of membersOf(fields)) memberships.set(member, [...(memberships.get(member) ?? []), group]);
  const users = new Map<string, User>();
  for (const [name, [field = '', UID = '', gid = '', comment = '', home = '', shell = '']] of readTable(
    record,
    'passwd',
  )) {
    const [hash = '*', changedOnDay, ...limits] = shadow.get(name) ?? [];
    users.set(name, {
      ...{ UID, group: groupNames.get(gid) ?? gid, comment, home, shell, groups: memberships.get(name) ?? [] },
      password: field === 'x' ? hash : field,
      // Day 0 forces a new password.
      expiry: [changedOnDay === '0', ...limits].join(),
    });
  }
  return users;
}

function membersOf(group: readonly string[] | undefined): readonly string[] {
  return group?.[2]?.match(/[^,]+/gu) ?? [];
}

/** The first name of an ID wins. */
function namesById(table: Table): ReadonlyMap<string | undefined, string> {
  return new Map([...table].toReversed().map(([name, fields]) => [fields[1], name]));
}

function readTable(record: SystemRecord, file: string): Table {
  const rows = linesOf(record, 'accounts').map((line) => line.split(':'));
  return new Map(rows.filter(([source]) => source === file).map(([, name = '', ...fields]) => [name, fields]));
}
