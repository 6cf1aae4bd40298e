/** Lists the command groups that work on Redis keys. */

const keyGroups = [
  "string",
  "hash",
  "list",
  "set",
  "sorted-set",
  "stream",
  "hyperloglog",
  "generic",
] as const;
export type KeyGroup = (typeof keyGroups)[number];

export function isKeyGroup(group: string): group is KeyGroup {
  return keyGroups.includes(group as KeyGroup);
}
