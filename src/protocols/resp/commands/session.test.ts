import { test } from "node:test";
import { respFixture, respScenario } from "../../../../test/support/resp-fixture.ts";

respScenario("SESSION.ATTRIBUTE SET checks names and values", async (_, client) => {
  const set = "SESSION.ATTRIBUTE SET";
  await client.check(`${set} reply_type JSON`, "+OK\r\n");
  await client.check(`${set} reply_type x`, "-ERR Invalid reply type: x\r\n");
  await client.check(`${set} input_type x`, "-ERR Invalid input type: x\r\n");
  await client.check(`${set} limit 0`, "-ERR 'limit' must be greater than 0\r\n");
  await client.check(`${set} foo 1`, "-ERR Invalid session attribute: 'foo'\r\n");
  client.ask("SESSION.ATTRIBUTE LIST");
  await client.match(/^\*8\r\n\$10\r\nreply_type\r\n\$4\r\njson\r\n/);
});

test("every connection starts with the server's default document format", async () => {
  const fixture = await respFixture({ documentForm: "json" });
  const client = await fixture.connect();
  const attributes = /json\r\n.*json\r\n.*object_id_format\r\n\$3\r\nhex\r\n$/s;
  client.ask("SESSION.ATTRIBUTE LIST");
  await client.match(attributes);
  await client.check("SESSION.ATTRIBUTE SET reply_type bson", "+OK\r\n");
  await client.check("SESSION.CLOSE", "+OK\r\n");
  client.ask("SESSION.ATTRIBUTE LIST");
  await client.match(attributes);
  client.close();
  await fixture.close();
});
