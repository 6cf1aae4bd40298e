/** Lists the command groups that work on Redis keys. */

const keyGroups = [
  "string",
  "hash",
  "list",
  "set",
  "sorted-set",
  "geo",
  "stream",
  "hyperloglog",
  "generic",
] as const;
export type KeyCommandGroup = (typeof keyGroups)[number];

export function isKeyCommandGroup(group: string): group is KeyCommandGroup {
  return keyGroups.includes(group as KeyCommandGroup);
}
