/**
 * Prevents forwarding a command to a node whose software version is too old to know it. Version
 * 0.1.0 stops replying to the client after such a command.
 */
import type { ShardLinkManager } from "../../../cluster/shard-link-manager.ts";
import type { ParsedCommand } from "../command.ts";
import { runCommands } from "../workflows/workflow-command-names.ts";

const newGroups = new Set(["list", "set", "sorted-set", "stream", "hyperloglog", "scripting"]);
const newNames = new Set([
  ..."swapdb sort sort_ro dump restore EVENT.PROGRESS EVENT.RESULT BUCKET.DIVIDE".split(" "),
  "EVENT.BATCH",
  ...runCommands.keys(),
]);

/** Throws during a rolling upgrade if an older node may not know the command. */
export function checkAllNodesSupportCommand(
  links: ShardLinkManager,
  { spec, name }: ParsedCommand,
): void {
  const isNew = newGroups.has(spec.group) || newNames.has(spec.name);
  if ((!isNew && spec.alias === undefined) || links.olderNode === undefined) return;
  const sent = String(name).toUpperCase();
  if (isNew || sent === spec.alias?.toUpperCase()) links.requireUpgraded(`run ${sent}`);
}
