/** Test users that cover every kind of rule, and a model of the outcome that each should get. */
import { permissionRequirements } from "./requirements.ts";
import type { PermissionRequirement, RequirementName } from "./requirements.ts";
import type { AccessScope } from "./scopes.ts";

/** How a request is authenticated. */
export type Credentials =
  | { readonly kind: "none" }
  | { readonly kind: "password"; readonly name: string }
  | { readonly kind: "key"; readonly name: string };

export interface TestUser {
  readonly label: string;
  readonly credentials: Credentials;
  /** The rules passed to ACL SETUSER, apart from the password. */
  readonly rules?: string;
  /**
   * The time-series privilege from CREATE USER or GRANT. For an API key, "points" allows writes to
   * one measurement and "all points" to any.
   */
  readonly series?: "READ" | "points" | "all points" | "administrator";
}

/** The password of all users that have one. */
export const password = "long-enough";

const all = "+@all -@admin -@dangerous";
const ordinary = `on ${all}`;

export const users: readonly TestUser[] = [
  // A user whose rules allow everything is also an administrator of time series.
  named("administrator", "on +@all ~* &* allnamespaces", "administrator"),
  named("team", `${ordinary} resetnamespaces ns:team ~team:* ~workflow.team:* &team:*`),
  named("dashboard", "on +@read +@connection +@transaction -@dangerous ~* &*", "READ"),
  named("reader-of-pub", `${ordinary} %R~pub:* %R~workflow.pub:*`),
  named("writer-of-pub", `${ordinary} %W~pub:* %W~workflow.pub:*`),
  // This user's root rules allow all keys and channels but no commands.
  named("selectors", `on ~* &* (${all} ~pub:* &pub:*) (+@read -@dangerous %R~team:*)`),
  named("selector-in-team", `on resetnamespaces ns:team (${all} ~* &*)`),
  named("series-administrator", undefined, "administrator"),
  named("off", "off +@all ~* &* allnamespaces"),
  { label: "key-of-sensor", credentials: { kind: "key", name: "sensor" }, series: "points" },
  { label: "key-of-plant", credentials: { kind: "key", name: "plant" }, series: "all points" },
  { label: "nobody", credentials: { kind: "none" } },
];

function named(name: string, rules?: string, series?: TestUser["series"]): TestUser {
  return {
    label: name,
    credentials: { kind: "password", name },
    ...(rules === undefined ? {} : { rules }),
    ...(series === undefined ? {} : { series }),
  };
}

export type AccessOutcome = "allowed" | "refused" | "unknown user";

/**
 * The expected outcome of an operation. Rules are applied as in docs/reference/permissions.md.
 */
export function expectedOutcome(
  user: TestUser,
  name: RequirementName,
  place: AccessScope,
): AccessOutcome {
  const need = permissionRequirements[name];
  if (need.isOpen === true) return "allowed";
  if (!isKnown(user, need)) return "unknown user";
  if (need.isOff === true) return "refused";
  const isGranted = need.series === undefined || mayUseSeries(user, need.series);
  const isRuled = need.categories === undefined || obeysRules(user.rules ?? "", need, place);
  return isGranted && isRuled ? "allowed" : "refused";
}

/** Reports whether the credentials are accepted. API keys are only valid for time series. */
function isKnown(
  { credentials, rules = "" }: TestUser,
  { series, isCommand }: PermissionRequirement,
): boolean {
  if (credentials.kind === "key") return series !== undefined && isCommand !== true;
  return credentials.kind === "password" && !rules.startsWith("off");
}

function mayUseSeries(
  { series }: TestUser,
  need: NonNullable<PermissionRequirement["series"]>,
): boolean {
  if (need === "points" && series === "all points") return true;
  return need === "account" || series === "administrator" || series === need;
}

/** Reports whether the user's root rules or one of its selectors allow the operation. */
function obeysRules(
  text: string,
  need: PermissionRequirement,
  { namespace, prefix }: AccessScope,
): boolean {
  const sets = text.split(" (").map((set) => set.replace(")", "").split(" "));
  const [rules = []] = sets;
  // Users without a rule for namespaces work in "global".
  const own = rules.includes("ns:team") ? "team" : "global";
  const isOwn = need.namespace === "itself" && namespace === own;
  if (need.namespace !== undefined && !isOwn && !rules.includes("allnamespaces")) return false;
  return sets.some((set) => obeysSet(set, need, (need.keyPrefix ?? "") + prefix));
}

function obeysSet(rules: readonly string[], need: PermissionRequirement, prefix: string): boolean {
  const decides = (rule: string): boolean => {
    const [, category = ""] = /^[+-]@(.+)/.exec(rule) ?? [];
    return category === "all" || need.categories?.includes(category) === true;
  };
  if (rules.findLast(decides)?.startsWith("+") !== true) return false;
  const has = (...any: readonly string[]): boolean => any.some((rule) => rules.includes(rule));
  if (need.channel !== undefined && !has("&*", `&${prefix}*`)) return false;
  if (need.key === undefined || has("~*", `~${prefix}*`)) return true;
  const reads = has(`%R~${prefix}*`) && need.key.startsWith("read");
  const writes = has(`%W~${prefix}*`) && need.key.endsWith("write");
  return need.key !== "read and write" && (reads || writes);
}
