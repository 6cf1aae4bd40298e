import assert from "node:assert/strict";
import { test } from "node:test";
import { Path, probeAlong } from "./path.ts";
import { arcsOf, doTouch, pointAt } from "./sphere.ts";

test("some() finds the arcs that touch another one, and tries few others", () => {
  const around = Array.from({ length: 1_001 }, (_, at) => pointAt(at * 0.1, 20 * Math.sin(at)));
  const arcs = arcsOf(around);
  const tree = new Path(new Float64Array(around.flatMap(({ x, y, z }) => [x, y, z])));
  let tries = 0;
  for (let lng = -10; lng < 110; lng++) {
    const [arc] = arcsOf([pointAt(lng, -1), pointAt(lng + 1, 3)]);
    assert.ok(arc);
    const isFound = tree.some(probeAlong(arc), (other) => {
      tries++;
      return doTouch(arc, other);
    });
    assert.equal(
      isFound,
      arcs.some((other) => doTouch(arc, other)),
      String(lng),
    );
  }
  assert.ok(tries < 2_000, `${tries} tries`);
  const [alone] = arcsOf([pointAt(0, 0), pointAt(1, 0)]);
  assert.ok(alone);
  assert.ok(!new Path(new Float64Array()).some(probeAlong(alone), () => true));
});
