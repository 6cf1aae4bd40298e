import assert from "node:assert/strict";
import { test } from "node:test";
import { initialUserState } from "./access.ts";
import {
  applyAclRule,
  formatUserAsAclRules,
  joinAclSelectorArguments,
  passwordInRule,
  passwordHash,
} from "./rules.ts";

const names = {
  isCommand: (name: string) => ["get", "set", "config", "config|get"].includes(name),
  isCategory: (name: string) => ["read", "write", "admin"].includes(name),
  takesFirstArgument: (name: string) => ["get", "set"].includes(name),
};

function stateOf(rules: string) {
  const joined = joinAclSelectorArguments(rules.split(" "));
  return joined.reduce((state, rule) => applyAclRule(state, rule, names), initialUserState);
}

const stored = `$scrypt$ln=14,r=8,p=1$${"s".repeat(22)}$${"h".repeat(43)}`;

test("applyAclRule: passwords are added and removed by plain text or by hash", () => {
  const hash = passwordHash("secret");
  assert.equal(hash, "2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b");
  assert.deepEqual(stateOf(">secret >other <other").passwords, [hash]);
  assert.deepEqual(stateOf(`#${hash} !${hash}`).passwords, []);
  assert.deepEqual(stateOf("nopass >secret"), stateOf(">secret"));
  assert.deepEqual(stateOf(`>secret #${stored} !${hash}`).passwords, [stored]);
  assert.deepEqual([">secret", `!${hash}`, "~a", "#1"].map(passwordInRule), [
    { sha256: hash, text: "secret" },
    { sha256: hash },
    undefined,
    undefined,
  ]);
});

test("applyAclRule explains an invalid rule without revealing a password", () => {
  const fault = (rule: string, text: RegExp) => assert.throws(() => stateOf(rule), text);
  fault("+nothing", /modifier '\+nothing': Unknown command or category name in ACL/);
  fault("+@nothing", /modifier '\+@nothing': Unknown command/);
  fault("zzz", /modifier 'zzz': Syntax error/);
  fault("%X~a", /Syntax error/);
  fault("#12", /exactly 64 characters/);
  fault("~* ~a", /Adding a pattern after the \* pattern/);
  fault("home:", /modifier 'home:': Namespace '' must have names of 1 to 255 bytes/);
  assert.throws(
    () => stateOf("<secret"),
    (error: Error) => !error.message.includes("secret"),
  );
});

test("applyAclRule: a user has at most one home namespace", () => {
  assert.equal(stateOf("home:a home:b").home, "b");
  assert.ok(!("home" in stateOf("home:a resethome")));
  assert.ok(!("home" in stateOf("home:a reset")));
});

test("formatUserAsAclRules: its rules reproduce the user when applied to a new user", () => {
  for (const rules of [
    "on nopass allkeys allchannels allcommands allnamespaces",
    `on >a #${stored} ~x* %R~y %W~z &c ns:n +@read -get +config|get`,
    "off resetnamespaces +@all -@write",
    "on ns:Team.a home:Team.a",
    "on +get|a () (+@all -get ~* &*) (%R~a\xa0b &c +set)",
  ]) {
    const state = stateOf(rules);
    assert.deepEqual(stateOf(formatUserAsAclRules(state)), state);
  }
});

test("applyAclRule removes redundant rules", () => {
  const isWithin = (name: string, category: string) => `${name} ${category}` === "get read";
  const known = { ...names, isWithin };
  const cases = [
    ["+@all -get +get", "+@all"],
    ["+@all +get", "+@all"],
    ["+@all -get", "+@all -get"],
    ["+@all -config|get +config", "+@all"],
    ["+@all -get +@read", "+@all"],
    ["+@all -set +@read", "+@all -set +@read"],
    ["+@all -@read +@read", "+@all"],
    ["+get -get", "-@all"],
    ["-get", "-@all"],
    ["+get|a +GET|B\xc4", "-@all +get|a +get|b\xc4"],
    ["+get|a -get", "-@all"],
    ["+get|a +@read", "-@all +@read"],
    ["+@all +get|a", "+@all"],
    ["+@all -config +config|get", "+@all -config +config|get"],
  ] as const;
  for (const [rules, expected] of cases) {
    const state = rules
      .split(" ")
      .reduce((each, rule) => applyAclRule(each, rule, known), initialUserState);
    assert.equal(state.commands.join(" "), expected, rules);
  }
});

test("applyAclRule: rules for the same key pattern are merged", () => {
  assert.deepEqual(stateOf("%R~a* %W~a*"), stateOf("~a*"));
  assert.deepEqual(stateOf("%W~* %R~*"), stateOf("~*"));
  assert.deepEqual(stateOf("~a* %R~a*"), stateOf("~a*"));
});

test("applyAclRule accepts what Redis writes in ACL LIST", () => {
  for (const word of ["sanitize-payload", "skip-sanitize-payload", "clearselectors"]) {
    assert.deepEqual(stateOf(`on ${word} ~a`), stateOf("on ~a"));
  }
});

test("applyAclRule: selectors start with no permissions and remain until cleared", () => {
  const nothing = { commands: ["-@all"], keys: [], channels: [] };
  assert.deepEqual(stateOf("+@all ~* &* ( ) nocommands resetkeys").selectors, [nothing]);
  assert.deepEqual(stateOf("(\t+get  &a ) ()").selectors, [
    { commands: ["-@all", "+get"], keys: [], channels: ["a"] },
    nothing,
  ]);
  assert.deepEqual(stateOf("(+get) clearselectors"), initialUserState);
  assert.deepEqual(stateOf("(+get) reset"), initialUserState);
});

test("applyAclRule refuses bad selectors and first arguments, and shows no password", () => {
  const cases = [
    ["(+get ~a", /Unmatched parenthesis in acl selector starting at '\(\+get'\.$/],
    ["(>secret", /starting at '\(>\.\.\.'\.$/],
    ["(+get >secret ~a)", /modifier '\(\+get >\.\.\.': Syntax error$/],
    ["(on)", /modifier '\(on\)': Syntax error$/],
    ["((+get))", /Syntax error$/],
    [")", /Syntax error$/],
    ["(+nothing)", /Unknown command/],
    ["(+get ns:a)", /namespaces belong to the user/],
    ["(allnamespaces)", /namespaces belong to the user/],
    ['(~"a")', /no quotes/],
    [`(${Array.from({ length: 1001 }, (_, at) => `&${at}`).join(" ")})`, /At most 1000 rules/],
    ["() ".repeat(1000).trim(), /At most 1000 rules/],
    ["-get|a", /Unknown command/],
    ["+config|a", /Unknown command/],
    ["+get|", /Syntax error$/],
  ] as const;
  for (const [rules, fault] of cases) assert.throws(() => stateOf(rules), fault);
});
