/**
 * Encodes series as a ReadResponse. A series is encoded piece by piece, which works because
 * protobuf merges concatenated messages.
 */
import { CronosError } from "../../../../base/errors.ts";
import { encodeBytesField } from "../../../../base/protobuf.ts";
import { sortInSteps } from "../../../../base/steps.ts";
import { compareNamesByUtf8 } from "../../../../engine/series/state/statement-context.ts";
import type { EventLoopPacer, PacingContext } from "../../../../influxql/select/plan/pacer.ts";
import { compareLabels } from "../../../../promql/labels.ts";
import type { Labels } from "../../../../promql/labels.ts";
import type { SampleSeries } from "../../../../promql/sample-source.ts";
import type { Sample } from "./messages.ts";
import { timeSeriesCodec } from "./messages.ts";
import { encodeStaleMarker } from "./stale-marker.ts";

/** The maximum size of a response before compression. */
const RESPONSE_BYTES_MAX = 100_000_000;
const PIECE_SAMPLES = 1000;

/** Rejects with TOO_LARGE. */
export async function encodeReadResponse(
  all: AsyncIterable<SampleSeries>,
  pacer: EventLoopPacer<PacingContext>,
): Promise<Buffer> {
  const encoded: { readonly labels: Labels; readonly bytes: Buffer }[] = [];
  let length = 0;
  for await (const series of all) {
    const pieces: Buffer[] = [];
    for (const piece of piecesOf(series)) {
      pieces.push(piece);
      length += piece.length;
      if (length > RESPONSE_BYTES_MAX) {
        const most = `expected at most ${RESPONSE_BYTES_MAX} bytes, query a shorter time range`;
        throw new CronosError("TOO_LARGE", `Response is too large: ${most}`);
      }
      if (pacer.isDue()) await pacer.pause();
    }
    encoded.push({ labels: series.labels, bytes: encodeBytesField(1, Buffer.concat(pieces)) });
  }
  const sorted = await pacer.run(sortInSteps(encoded, (a, b) => compareLabels(a.labels, b.labels)));
  return encodeBytesField(1, Buffer.concat(sorted.map(({ bytes }) => bytes)));
}

/** Staleness markers are encoded separately, as raw bytes. */
function* piecesOf({ labels, times, values, stale }: SampleSeries): Generator<Buffer> {
  const named = labels.map(([name, value]) => ({ name, value }));
  named.sort((a, b) => compareNamesByUtf8(a.name, b.name));
  yield timeSeriesCodec.encode({ labels: named, samples: [] });
  const samples: Sample[] = [];
  const flush = (): Buffer => timeSeriesCodec.encode({ labels: [], samples: samples.splice(0) });
  for (const [at, timestamp] of times.entries()) {
    if (stale?.[at] === 1) yield Buffer.concat([flush(), encodeStaleMarker(timestamp)]);
    else if (samples.push({ value: values[at] as number, timestamp }) === PIECE_SAMPLES)
      yield flush();
  }
  yield flush();
}
