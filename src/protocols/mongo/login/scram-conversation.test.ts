import assert from "node:assert/strict";
import { createHmac, hash, pbkdf2Sync } from "node:crypto";
import { test } from "node:test";
import { memoryEngine } from "../../../../test/support/memory-engine.ts";
import { until } from "../../../../test/support/until.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { ScramConversation } from "./scram-conversation.ts";

const names = { isCommand: () => false, isCategory: () => true };
const hmac = (key: Buffer, text: string): Buffer => createHmac("sha256", key).update(text).digest();

/** Implements the client's side of RFC 5802. */
async function login(
  { users }: Awaited<ReturnType<typeof memoryEngine>>["engine"],
  name: string,
  password: string,
): Promise<string> {
  const options = { users, random: new SeededRandom(1), client: "here:1", isShort: true };
  const bare = `n=${name},r=abc`;
  const conversation = await ScramConversation.start(`n,,${bare}`, options);
  const { serverFirst } = conversation;
  const [, nonce = "", salt = "", count = ""] = /^r=(.*),s=(.*),i=(\d+)$/.exec(serverFirst) ?? [];
  assert.ok(nonce.startsWith("abc") && nonce.length > 20);
  const salted = pbkdf2Sync(password, Buffer.from(salt, "base64"), Number(count), 32, "sha256");
  const clientKey = hmac(salted, "Client Key");
  const text = `${bare},${serverFirst},c=biws,r=${nonce}`;
  const signature = hmac(hash("sha256", clientKey, "buffer"), text);
  const proof = Buffer.from(clientKey.map((byte, at) => byte ^ (signature[at] ?? 0)));
  const final = `c=biws,r=${nonce},p=${proof.toString("base64")}`;
  const { account, payload } = await conversation.finish(final);
  assert.equal(payload, `v=${hmac(hmac(salted, "Server Key"), text).toString("base64")}`);
  return account.name;
}

test("ScramConversation accepts any of a user's passwords", async () => {
  const { engine } = await memoryEngine();
  await engine.users.change("a,=b", ["on", ">one", ">two"], names);
  assert.equal(await login(engine, "a=2C=3Db", "one"), "a,=b");
  assert.equal(await login(engine, "a=2C=3Db", "two"), "a,=b");
  const refused = { message: "Authentication failed." };
  await assert.rejects(login(engine, "a=2C=3Db", "three"), refused);
  await assert.rejects(login(engine, "nobody", "one"), refused);
  await engine.users.change("a,=b", ["off"], names);
  await assert.rejects(login(engine, "a=2C=3Db", "one"), refused);
  await engine.close();
});

test("ScramConversation: a password stored by its hash needs another login first", async () => {
  const { engine } = await memoryEngine();
  const { users } = engine;
  await users.change("ann", ["on", `#${hash("sha256", "secret")}`], names);
  await assert.rejects(login(engine, "ann", "secret"));
  await users.verify("ann", "secret", "here:1");
  assert.ok(users.authenticate("ann", "secret") !== undefined);
  // The SCRAM keys are derived in the background.
  await until(async () => (await users.scramLogin("ann")).keys.length > 0);
  assert.equal(await login(engine, "ann", "secret"), "ann");
  await engine.close();
});
