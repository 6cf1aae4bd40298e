/** Values that applications may throw, each with the text that is stored for it. */

function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  return proxy;
}

function refuse(): never {
  throw new Error("Cannot be read");
}

function ownCause(): Error {
  const error = new Error("again");
  error.cause = error;
  return error;
}

const unshown = "(a value that cannot be shown)";

export const unusualThrownValues: readonly (readonly [thrown: unknown, text: string])[] = [
  [new RangeError("too far"), "RangeError: too far"],
  ["plain", "plain"],
  [undefined, "undefined"],
  [Symbol("s"), "Symbol(s)"],
  [Object.create(null), "{}"],
  [{ status: 503, bytes: 5n }, '{"status":503,"bytes":"5"}'],
  [{ toString: () => "own text" }, "own text"],
  [revoked(), unshown],
  [Object.defineProperty(new Error("x"), "message", { get: refuse }), unshown],
  [ownCause(), "Error: again"],
  [
    new TypeError("fetch failed", { cause: new AggregateError([new Error("refused")], "all") }),
    "TypeError: fetch failed, caused by AggregateError: all, caused by Error: refused",
  ],
];
