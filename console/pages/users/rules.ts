/** Parses a line of ACL LIST and describes its rules in English. */

export interface UserRules {
  readonly name: string;
  readonly isOn: boolean;
  readonly hasPassword: boolean;
  /** The ACL rules, excluding the name, the on/off state and the passwords. */
  readonly rules: readonly string[];
}

const categories: Readonly<Record<string, string>> = {
  all: "do everything",
  read: "read",
  write: "write",
  event: "work with events",
  observe: "see statistics and lists",
  payloads: "see payloads",
  pubsub: "use channels",
  admin: "administer",
  dangerous: "run dangerous commands",
  connection: "manage connections",
  transaction: "use transactions",
};

export function parseUser(line: string): UserRules {
  const [, name = "", ...words] = line.match(/\([^)]*\)|\S+/g) ?? [];
  const rules = words.filter(
    (word) => !/^(?:on$|off$|nopass$|#|reset|-@all$|(?:skip-)?sanitize-payload$)/.test(word),
  );
  return { name, isOn: words.includes("on"), hasPassword: !words.includes("nopass"), rules };
}

export function describeAclRules(rules: readonly string[]): string {
  const after = (start: RegExp): string[] =>
    rules.filter((rule) => start.test(rule)).map((rule) => rule.replace(start, ""));
  const doing = (rule: string): string =>
    rule.startsWith("@")
      ? (categories[rule.slice(1)] ?? `use ${rule}`)
      : `run ${rule.toUpperCase().replace("|", " ")}`;
  const allowed = after(/^\+/).map(doing);
  const denied = after(/^-/).map(doing);
  const selectors = after(/^\(/).length;
  if (allowed.length === 0) return selectors > 0 ? "Only what its selectors allow" : "No commands";
  const keys = [
    ...after(/^(?:%RW)?~/),
    ...after(/^%R~/).map((each) => `${each} (to read)`),
    ...after(/^%W~/).map((each) => `${each} (to write)`),
  ];
  const namespaces = after(/^ns:/);
  const parts = [
    `May ${allowed.join(", ")}`,
    denied.length > 0 && `but may not ${denied.join(" or ")}`,
    !keys.includes("*") && (keys.length === 0 ? "on no key or topic" : `on ${keys.join(", ")}`),
    !namespaces.includes("*") && `in ${namespaces.join(", ") || "no namespace"}`,
    selectors > 0 && "and what its selectors allow",
  ];
  return parts.filter(Boolean).join(" ");
}
