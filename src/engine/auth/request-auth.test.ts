import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { accountForHeader, authenticateHeader, userNameInHeader } from "./request-auth.ts";
import { encodeLoginHeader } from "./login-header.ts";
import { UserStore } from "./user-store.ts";

test("a login authenticates its user until it ends, and its token is not a password", async () => {
  const users = new UserStore((await openTestShard()).shard, new RealRandom());
  users.requirePassword("secret");
  const { token } = await users.logins.begin("default", undefined);
  assert.equal(userNameInHeader(encodeLoginHeader(token)), "default");
  assert.equal(authenticateHeader(users, encodeLoginHeader(token)), users.default);
  for (const header of [token, `Bearer ${token}`, `Basic ${btoa(`default:${token}`)}`]) {
    assert.equal(accountForHeader(users, header), undefined);
  }
  await users.logins.end(token);
  assert.throws(() => authenticateHeader(users, encodeLoginHeader(token)), {
    code: "UNAUTHENTICATED",
  });
});
