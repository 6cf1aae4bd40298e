/**
 * Converts register histories to list-append histories, so that one checker can verify both.
 *
 * Every value is written once, and a write returns the previous value. The values of a register
 * therefore form a chain, and reading a value is equivalent to reading the chain up to it.
 */
import type { CommittedTransaction, TransactionStep } from "./history-checker.ts";

/** A read or write of a register. An undefined value means that the register was empty. */
export type RegisterStep =
  | { readonly kind: "get"; readonly key: string; readonly value: string | undefined }
  | {
      readonly kind: "set";
      readonly key: string;
      readonly value: string;
      readonly before: string | undefined;
    };

export interface RegisterTransaction extends Omit<CommittedTransaction, "steps"> {
  readonly steps: readonly RegisterStep[];
}

/** Returns the equivalent list history, or a message if two writes replaced the same value. */
export function registersAsLists(
  history: readonly RegisterTransaction[],
): readonly CommittedTransaction[] | string {
  const before = new Map<string, string | undefined>();
  const replacedBy = new Map<string, string>();
  for (const step of history.flatMap(({ steps }) => steps)) {
    if (step.kind !== "set") continue;
    before.set(step.value, step.before);
    const place = `${step.key} ${step.before ?? ""}`;
    const other = replacedBy.get(place);
    if (other !== undefined) {
      return `lost update of ${step.key}: ${other} and ${step.value} replaced ${step.before}`;
    }
    replacedBy.set(place, step.value);
  }
  const listUpTo = (value: string | undefined): string[] => {
    const list: string[] = [];
    for (let at = value; at !== undefined; at = before.get(at)) list.push(at);
    return list.toReversed();
  };
  const asList = (step: RegisterStep): readonly TransactionStep[] => {
    const { key, value } = step;
    if (step.kind === "get") return [{ kind: "read", key, list: listUpTo(value) }];
    const read: TransactionStep = { kind: "read", key, list: listUpTo(step.before) };
    return [read, { kind: "append", key, value: step.value }];
  };
  return history.map(({ steps, ...rest }) => ({ ...rest, steps: steps.flatMap(asList) }));
}
