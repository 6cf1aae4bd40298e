/** Release 0.1.0 never answers a forwarded command that it does not know, nor any later one. */
import type { Links } from "../../../cluster/links.ts";
import type { SentCommand } from "../command.ts";

const newGroups = new Set(["list", "set", "sorted-set", "stream", "hyperloglog", "scripting"]);
const newNames = new Set(
  "swapdb sort sort_ro dump restore EVENT.PROGRESS EVENT.RESULT BUCKET.DIVIDE".split(" "),
);

/** Throws for such a command during a rolling upgrade. */
export function checkKnownToAll(links: Links, { spec, name }: SentCommand): void {
  const isNew = newGroups.has(spec.group) || newNames.has(spec.name);
  if ((!isNew && spec.alias === undefined) || links.olderNode === undefined) return;
  const sent = String(name).toUpperCase();
  if (isNew || sent === spec.alias?.toUpperCase()) links.requireUpgraded(`run ${sent}`);
}
