import { test } from "node:test";
import { fuzzResp } from "../../../test/support/resp-fuzzer.ts";

test("dispatchRespCommand() survives random and mutated requests, and writes complete replies", async () => {
  await fuzzResp(1, 3_000);
});
