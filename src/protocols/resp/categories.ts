/**
 * Determines the ACL categories of a command (@read, @write, @fast …). Redis commands have the same
 * categories as in Redis. For CronosDB's commands they are derived from the flags and the group.
 */
import { observerAclCategories } from "../../engine/operations/payload-permissions.ts";
import { aclRulesByCommand } from "../../engine/operations/table.ts";
import type { CommandGroup, CommandLookup, CommandSpec } from "./command.ts";
import {
  redisAclCategoriesByCommand,
  redisAclCategories,
} from "../../engine/operations/redis-categories.ts";
import { buildSubcommandSpec, helpSubcommand } from "./subcommands.ts";

/** The categories of the command groups whose category differs from the group's name. */
const groupCategories: Partial<Readonly<Record<CommandGroup, string>>> = {
  generic: "keyspace",
  transactions: "transaction",
  server: "admin",
  session: "connection",
};

/** CronosDB's server commands that change nothing and reveal no secrets. */
const harmless = new Set(["TICK"]);

/** Returns the categories without the @, in a fixed order. Subcommands are named `command|word`. */
export function aclCategoriesOf(spec: Omit<CommandSpec, "handler">): readonly string[] {
  const name = spec.name.toLowerCase();
  const known = redisAclCategoriesByCommand.get(name) ?? aclRulesByCommand.get(name)?.categories;
  if (known !== undefined) return known;
  const has = (flag: CommandSpec["flags"][number]): boolean => spec.flags.includes(flag);
  const categories: string[] = [];
  if (has("write")) categories.push("write");
  if (has("readonly")) categories.push("read");
  const group = groupCategories[spec.group] ?? spec.group;
  if (group !== "admin") categories.push(group);
  if (has("admin") || (group === "admin" && !harmless.has(spec.name))) {
    categories.push("admin", "dangerous");
  }
  if (has("blocking")) categories.push("blocking");
  categories.push(has("fast") ? "fast" : "slow");
  return categories;
}

/** A category that Redis does not have; rules that were stored with it keep their meaning. */
const oldCategory = "cluster";

/** Returns the categories through which ACL rules can match the command. */
export function aclRuleCategoriesOf(spec: CommandSpec): readonly string[] {
  const categories = aclCategoriesOf(spec);
  return spec.group === oldCategory ? [...categories, oldCategory] : categories;
}

/** Whether `name` is a valid category in an ACL rule. */
export function isAclRuleCategory(name: string, table: CommandLookup): boolean {
  return name === oldCategory || allAclCategories(table).has(name);
}

/** Returns the names of all categories. */
export function allAclCategories(table: CommandLookup): ReadonlySet<string> {
  const own = commandsAndSubcommands(table).flatMap(aclCategoriesOf);
  return new Set([...redisAclCategories, ...observerAclCategories, ...own]);
}

/** Returns all commands, each followed by its subcommands as `command|word`. */
export function commandsAndSubcommands({
  all,
}: Pick<CommandLookup, "all">): readonly CommandSpec[] {
  return [...all].flatMap((spec) => {
    const { subcommands } = spec;
    if (subcommands === undefined) return [spec];
    return [
      spec,
      ...[...subcommands, helpSubcommand].map((shape) => buildSubcommandSpec(spec, shape)),
    ];
  });
}
