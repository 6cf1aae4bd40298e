import assert from "node:assert/strict";
import { test } from "node:test";
import { createTraceState, defaultTextMapGetter, ROOT_CONTEXT, trace } from "@opentelemetry/api";
import { W3CTraceContextPropagator } from "@opentelemetry/core";
import fc from "fast-check";
import { codePoints } from "../../test/support/code-points.ts";
import { exampleTraceContext } from "../../test/support/recorded-spans.ts";
import { parseTraceContext, formatTraceFields } from "./trace-context.ts";

const digits = (length: number) =>
  fc.oneof(
    { arbitrary: fc.stringMatching(new RegExp(`^[0-9a-f]{${length}}$`)), weight: 12 },
    fc.constantFrom("0", "f", "A").map((digit) => digit.repeat(length)),
    fc.string({ maxLength: length + 1 }),
  );

const traceparents = fc
  .tuple(
    fc.oneof(fc.constant("00"), digits(2)),
    digits(32),
    digits(16),
    digits(2),
    fc.constantFrom("", "", "", "-more", "x"),
  )
  .map((parts) => `${parts.slice(0, 4).join("-")}${parts[4]}`.trim());

test("parseTraceContext() reads a traceparent as the SDK does", () => {
  const propagator = new W3CTraceContextPropagator();
  fc.assert(
    fc.property(traceparents, (traceparent) => {
      const read = propagator.extract(ROOT_CONTEXT, { traceparent }, defaultTextMapGetter);
      assert.deepEqual(parseTraceContext({ traceparent }), trace.getSpanContext(read));
    }),
    { numRuns: 500 },
  );
});

test("formatTraceFields() writes what was read", () => {
  const { traceparent, tracestate } = exampleTraceContext;
  const read = parseTraceContext(exampleTraceContext) ?? assert.fail("Not read");
  assert.deepEqual(formatTraceFields(read), { traceparent, tracestate });
});

test("formatTraceFields() writes only what a header can hold, whatever the state is", () => {
  const read = parseTraceContext(exampleTraceContext) ?? assert.fail("Not read");
  fc.assert(
    fc.property(fc.string({ unit: codePoints, size: "+1" }), (text) => {
      const sent =
        parseTraceContext({ ...exampleTraceContext, tracestate: `a=b,c=${text}` }) ??
        assert.fail("Not read");
      const set = { ...read, traceState: createTraceState().set("a", text) };
      for (const each of [sent, set]) {
        assert.match(formatTraceFields(each).tracestate ?? "", /^[ -~]{0,512}$/);
      }
    }),
  );
});
