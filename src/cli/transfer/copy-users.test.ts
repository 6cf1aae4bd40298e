import assert from "node:assert/strict";
import { test } from "node:test";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { importInflux } from "./import-influx.ts";
import type { InfluxImportFlags } from "./import-influx.ts";
import { runInfluxQuery, queryRows } from "./series-schema.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";

const bob = String.raw`"b\"b"`;
const definitions = `CREATE DATABASE a; CREATE DATABASE b;
  CREATE USER ann WITH PASSWORD 'x' WITH ALL PRIVILEGES; GRANT ALL ON b TO ann;
  CREATE USER ${bob} WITH PASSWORD 'x'; GRANT READ ON a TO ${bob}; GRANT WRITE ON b TO ${bob}`;

test("copyUsers() creates users with their grants, who cannot log in yet", async (t) => {
  const source = await startInProcessServer(t);
  const target = await startInProcessServer(t, { requirepass: "admin" });
  await runInfluxQuery(new TransferHttpClient({ server: source.http }), definitions);
  const own = { server: target.http, password: "admin" };
  const to = new TransferHttpClient(own);
  const run = (given: InfluxImportFlags) => {
    return runAndSummarize((tally) => importInflux(source.http, { ...own, ...given }, tally));
  };
  const shown = async (q: string): Promise<string> => (await queryRows(to, q)).join("; ");

  assert.match(await run({ dryRun: true }), /^Users would be created.*\n.*"ann".*\n.*"b/);
  assert.doesNotMatch(await shown("SHOW USERS"), /ann/);
  assert.match(await run({ db: "a" }), /password:\n {2}SET PASSWORD FOR "b\\"b" = '…'\n0 items/);
  assert.equal(await shown(`SHOW GRANTS FOR ${bob}`), "a,READ");
  assert.match(await run({}), /^User b"b is there already.*\nUsers were .*\n.*"ann" = '…'\n0 /);
  assert.equal(await shown(`SHOW GRANTS FOR ${bob}`), "a,READ");
  assert.equal(await shown("SHOW GRANTS FOR ann"), "b,ALL PRIVILEGES");
  assert.match(await shown("SHOW USERS"), /^ann,true; b"b,false/);

  const asAnn = (password: string) => {
    return runInfluxQuery(
      new TransferHttpClient({ server: target.http, user: "ann", password }),
      "SHOW USERS",
    );
  };
  for (const password of ["", "x"]) await assert.rejects(asAnn(password), /refuses the user/);
  await runInfluxQuery(to, `SET PASSWORD FOR "ann" = 'new'`);
  await asAnn("new");
});
