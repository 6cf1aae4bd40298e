/** Runs chosen points, counts what was injected, and reports how to repeat each failure. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { isTorture, testSeed } from "../support/torture.ts";
import { interruptions } from "./interruptions.ts";
import type { Point, Scenario } from "./scenario.ts";
import { scenarios } from "./scenarios.ts";

const SHOWN_FAILURES_MAX = 10;

/** How often each interruption, kind of step and outcome occurred. */
type Counts = Record<string, number>;

/** `choose` selects from the points of one scenario and one kind of interruption. */
export async function sweep(
  t: TestContext,
  chosen: readonly Scenario[],
  choose: (points: readonly Point[]) => readonly Point[],
): Promise<Counts> {
  const counts: Counts = {};
  const failures: string[] = [];
  for (const scenario of chosen) {
    for (const interruption of interruptions) {
      for (const point of choose(await scenario.pointsOf(interruption))) {
        const { injectedAt, outcome, violation } = await scenario.judge(point);
        const names = injectedAt ? [interruption.name, injectedAt, outcome] : ["missed"];
        for (const name of ["runs", ...names]) counts[name] = (counts[name] ?? 0) + 1;
        if (violation !== undefined) failures.push(`${violation}\n  ${rerun(scenario, point)}`);
      }
    }
  }
  t.diagnostic(JSON.stringify(counts));
  const { runs = 0, missed = 0 } = counts;
  const shown = failures.slice(0, SHOWN_FAILURES_MAX).join("\n");
  assert.ok(failures.length === 0, `${failures.length} of ${runs} runs failed:\n${shown}`);
  assert.ok(runs > 0 && missed === 0, `${missed} of ${runs} runs were not interrupted`);
  return counts;
}

function rerun({ name }: Scenario, { interruption, n }: Point): string {
  const selector = `${name}/${interruption.name}/${n}`;
  return `TEST_SEED=${testSeed} INTERRUPT='${selector}' npm test -- interruption/sample`;
}

/** Runs all points that match "case/layout/interruption/n". A `*` or a missing part matches all. */
export function sweepSelected(t: TestContext, selector: string): Promise<Counts> {
  const [name = "*", layout = "*", kind = "*", step = "*"] = selector.split("/");
  const chosen = scenarios.filter((each) => matches(`${name}/${layout}`, each.name));
  return sweep(t, chosen, (points) => {
    return points.filter(({ interruption, n }) => {
      return matches(`${kind}/${step}`, `${interruption.name}/${n}`);
    });
  });
}

function matches(pattern: string, text: string): boolean {
  const source = pattern.replaceAll(/[$.]/g, "\\$&").replaceAll("*", ".*");
  return new RegExp(`^${source}$`).test(text);
}

/** Tests all points in a torture run, and else of one in `share`, chosen by the seed. */
export function testEvery(share: number, names: RegExp): void {
  const stride = isTorture ? 1 : share;
  test(`requests are all or nothing at one point in ${stride}: ${names.source}`, async (t) => {
    const random = new SeededRandom(testSeed);
    const chosen = scenarios.filter(({ name }) => names.test(name));
    const sampled = new Set<string>();
    const counts = await sweep(t, chosen, (points) => {
      const name = points[0]?.interruption.name;
      if (name === undefined) return [];
      // An interruption with only a few points in each scenario could otherwise be left out entirely.
      const offset = random.below(sampled.has(name) ? stride : Math.min(stride, points.length));
      sampled.add(name);
      return points.filter((_, at) => at % stride === offset);
    });
    const applicable = interruptions.filter(({ appliesTo }) => {
      return chosen.some(({ testCase, layout }) => appliesTo(testCase, layout));
    });
    const expected = [...applicable.map(({ name }) => name), "pause", "sync", "done", "failed"];
    assert.deepEqual(
      expected.filter((name) => !(name in counts)),
      [],
    );
  });
}
