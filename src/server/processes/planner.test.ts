import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { withAddedShards } from "../../sharding/placement/plan.ts";
import type { ProcessPlanMessage } from "./messages.ts";
import { ProcessPlanner } from "./planner.ts";
import type { ProcessPlannerDependencies } from "./planner.ts";

async function planned(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 3, spread: 1 });
  const told: ProcessPlanMessage[] = [];
  const lead = async (
    given: Pick<ProcessPlannerDependencies, "processes" | "isNode">,
  ): Promise<ProcessPlanner> => {
    all.shards(0).balancer.onChange = () => {};
    const log = { info: () => {}, warn: assert.fail, error: assert.fail };
    const planner = new ProcessPlanner({
      ...given,
      nodeId: "n1",
      clock: all.time,
      log,
      tell: (each) => told.push(each),
    });
    await all.until(planner.lead(all.engine(0), all.shards(0)));
    await all.until(all.shards(0).balancer.whenReached());
    return planner;
  };
  const take = () => told.splice(0).map(({ count, isReached }) => [count, isReached]);
  return { all, lead, take };
}

test("ProcessPlanner gives a drained shard no slots before the supervisor has removed it", async (t) => {
  const { all, lead, take } = await planned(t);
  await lead({ processes: 3, isNode: false });
  assert.deepEqual(take(), [
    [3, false],
    [3, true],
  ]);
  const planner = await lead({ processes: 2, isNode: false });
  assert.deepEqual(take(), [
    [3, false],
    [2, true],
  ]);
  const adding = planner.change(all.shards(0), (plan) => withAddedShards(plan, 1));
  planner.acknowledged();
  assert.equal(await all.isPending(adding), true);
  planner.acknowledged();
  await all.until(adding);
  assert.deepEqual(take()[0], [3, false]);
});

test("ProcessPlanner uses a node's settings only while the cluster has no plan", async (t) => {
  const { all, lead } = await planned(t);
  for (const processes of ["last", 2, 3] as const) await lead({ processes, isNode: true });
  assert.deepEqual(all.shards(0).routes.map.owners, [0, 1]);
});

test("ProcessPlanner removes a cluster's drained shards once the database is standalone", async (t) => {
  const { lead, take } = await planned(t);
  await lead({ processes: 3, isNode: true });
  await lead({ processes: 1, isNode: false });
  assert.deepEqual(take().at(-1), [1, true]);
});

test("ProcessPlanner applies --replicas only to a new cluster, and forgets old holders", async (t) => {
  const { all, lead } = await planned(t);
  const { balancer } = all.shards(0);
  await lead({ processes: 3, isNode: true });
  const warnings: string[] = [];
  const warn = (_: unknown, text?: string): void => void warnings.push(String(text));
  const log = { info: () => {}, warn, error: assert.fail };
  const node = { processes: 3, replicas: 2, isNode: true, nodeId: "n1" };
  const planner = new ProcessPlanner({ ...node, clock: all.time, log, tell: () => {} });
  await all.until(planner.lead(all.engine(0), all.shards(0)));
  assert.deepEqual([balancer.plan.replicas], [undefined]);
  assert.match(String(warnings), /keeps each shard on all nodes/);
  await all.until(balancer.change((plan) => ({ ...plan, replicas: 3, holders: [[], ["x"]] })));
  planner.isJoiningCluster = true;
  await all.until(planner.lead(all.engine(0), all.shards(0)));
  assert.deepEqual([balancer.plan.replicas, balancer.plan.holders], [2, []]);
});
