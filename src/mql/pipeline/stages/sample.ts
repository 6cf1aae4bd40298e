/** $sample: some of the documents, at random. */
import { toDouble } from "../../../bson/arithmetic.ts";
import { isDocument, isNumeric } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import type { Steps } from "../../steps.ts";
import { bytesOfDocument, holding } from "../held-bytes.ts";
import type { HeldBytes } from "../held-bytes.ts";
import type { Stage, StageContext } from "../stage.ts";
import { noFields, TURN_DOCUMENTS } from "../stage.ts";

export function compileSample(argument: BsonValue, context: StageContext): Stage {
  const size = sampleSize(argument);
  const { random } = context;
  if (random === undefined) throw mqlError("IllegalOperation", "$sample is not allowed here");
  return {
    fields: noFields,
    run: (documents) => {
      return holding("$sample", context, (held) => sampled(documents, { size, random, held }));
    },
  };
}

function sampleSize(argument: BsonValue): number {
  if (!isDocument(argument)) {
    throw mqlError(28745, "the $sample stage specification must be an object");
  }
  for (const name of argument.keys()) {
    if (name !== "size") throw mqlError(28748, `unrecognized option to $sample: ${name}`);
  }
  const size = argument.get("size");
  if (size === undefined) throw mqlError(28749, "$sample stage must specify a size");
  if (!isNumeric(size)) throw mqlError(28746, "size argument to $sample must be a number");
  const count = Math.trunc(toDouble(size));
  if (count > 0) return count;
  throw mqlError(28747, "size argument to $sample must be a positive integer");
}

interface Sampling {
  readonly size: number;
  readonly random: () => number;
  readonly held: HeldBytes;
}

/** Each document has the same chance to be among those that are kept, however many come. */
function* sampled(
  documents: Steps<MqlDocument>,
  { size, random, held }: Sampling,
): Steps<MqlDocument> {
  const kept: MqlDocument[] = [];
  let seen = 0;
  for (const document of documents) {
    if (document === undefined) {
      yield undefined;
      continue;
    }
    seen++;
    const place = kept.length < size ? kept.length : Math.floor(random() * seen);
    if (place < size) {
      const before = kept[place];
      held.add(bytesOfDocument(document) - (before === undefined ? 0 : bytesOfDocument(before)));
      kept[place] = document;
    }
    if (seen % TURN_DOCUMENTS === 0) yield undefined;
  }
  yield* shuffled(kept, random);
}

function* shuffled<T>(values: T[], random: () => number): Iterable<T> {
  for (let left = values.length; left > 0; left--) {
    const at = Math.floor(random() * left);
    yield values[at] as T;
    values[at] = values[left - 1] as T;
  }
}
