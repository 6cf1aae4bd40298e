import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { LocalRespClient } from "../../../../test/support/local-resp-client.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { must } from "../../../base/assert.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";

const templates = [
  "WORKFLOW.START NAME b 1 IN 5 PRIORITY 1 KEY k RUNS 1 TIMEOUT 9 RETENTION 9 META k v",
  "WORKFLOW.SIGNAL NAME a go 1 ID x",
  "WORKFLOW.CANCEL NAME a NOUNDO",
  "WORKFLOW.RETRY NAME a FORCE",
  "WORKFLOW.FORK NAME a b FROM s",
  "WORKFLOW.STEPS NAME a FROM 0 LIMIT 1",
  "WORKFLOW.LIST NAME ORDER newest SINCE 1 UNTIL 2 AFTER x META k v",
  "WORKFLOW.READ workflow.NAME a STREAM s AFTER 1",
  "WORKFLOW.CLAIM DELIVERY VERSION 1 AFTER 0 EPOCH 1",
  "WORKFLOW.WRITE DELIVERY 1 STREAM s ATTEMPT 1 SEQUENCE 1",
  "WORKFLOW.STEP DELIVERY REVISION s RESULT 1",
  "WORKFLOW.END DELIVERY REVISION RESULT 1",
  'WORKFLOW.WAIT DELIVERY REVISION [{"name":"s","in":5},{"name":"t","until":5,"signals":["go"]}]',
  'WORKFLOW.SAVE DELIVERY REVISION {"restart":{"input":"1"},"waits":[]}',
  'WORKFLOW.SAVE DELIVERY REVISION {"steps":[{"name":"s","kind":"step","state":"done","result":"1"}],"wait":{"at":5}}',
  'EVENT.BATCH NAME CANCEL-REST {"topic":"t","in":1} {"topic":"t","at":5,"meta":{"k":"v"}}',
];
const oddValues = [
  "",
  "\xFF",
  "\0",
  "x".repeat(3000),
  "1 1",
  ...'-1 0 1.5 1e999 9007199254740991 null true [] {} [null] { "" "{" "\\ud800" "__proto__" META'.split(
    " ",
  ),
];

function mutate(template: string, random: SeededRandom): string {
  const tokens = [...template.matchAll(random.below(3) === 0 ? /\S+/g : /"[^"]*"|[\w.-]+/g)].slice(
    1,
  );
  const { index, 0: token } = must(tokens[random.below(tokens.length)]);
  return (
    template.slice(0, index) +
    oddValues[random.below(oddValues.length)] +
    template.slice(index + token.length)
  );
}

for (const seed of seeds(1, 50)) {
  test(`damaged commands cause no internal error, and store only JSON, seed ${seed}`, async (t) => {
    const { engine, clock, events } = await EngineFixture.start(t);
    const random = new SeededRandom(seed);
    // This client throws internal errors.
    const client = new LocalRespClient(engine, clock);
    for (const [at, template] of [...templates, ...templates].entries()) {
      const run = { topic: `workflow.w${at}`, id: "a" };
      await events.startRun({ ...run, input: "1" });
      const taken = await client.call("EVENT.TAKE", run.topic, "GROUP", "workers", "BLOCK", "0");
      for (let count = 0; count < 30; count++) {
        const { revision, input = "1", result = "1" } = must(await events.getRun(run));
        const results = (await events.listRunSteps(run)).map((step) => step.result ?? "1");
        for (const text of [input, result, ...results]) assert.doesNotThrow(() => JSON.parse(text));
        const line = mutate(template, random)
          .replace("NAME", `w${at}`)
          .replace("REVISION", `${revision}`)
          .replace("DELIVERY", String(taken?.[0]?.[0]));
        await assert.doesNotReject(client.call(...line.split(" ")), line.slice(0, 300));
      }
    }
  });
}
