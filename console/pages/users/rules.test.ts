import assert from "node:assert/strict";
import { test } from "node:test";
import { describeAclRules, parseUser } from "./rules.ts";

test("a user's rules are described in words, without passwords", () => {
  const ann = parseUser(
    "user ann off #$scrypt$x ~shop:* %R~log:* resetchannels resetnamespaces ns:global " +
      "-@all +@read +set -acl|log",
  );
  assert.deepEqual(
    [ann.name, ann.isOn, ann.hasPassword, ann.rules.join(" ")],
    ["ann", false, true, "~shop:* %R~log:* ns:global +@read +set -acl|log"],
  );
  assert.equal(
    describeAclRules(ann.rules),
    "May read, run SET but may not run ACL LOG on shop:*, log:* (to read) in global",
  );
  assert.equal(
    describeAclRules(parseUser("user default on nopass ~* &* resetnamespaces ns:* +@all").rules),
    "May do everything",
  );
  assert.equal(
    describeAclRules(parseUser("user eve on -@all (~a +get)").rules),
    "Only what its selectors allow",
  );
});
