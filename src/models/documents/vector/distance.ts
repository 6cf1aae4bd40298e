/**
 * Computes the similarity score of two vectors. A higher score means more similar.
 *
 *   cosine        (1 + cos) / 2       0 to 1; the length does not matter, and must not be 0
 *   dot_product   (1 + a·b) / 2       0 to 1 for vectors of length 1
 *   euclidean     1 / (1 + |a - b|²)  0 to 1
 */
export const vectorDistanceMetrics = ["cosine", "euclidean", "dot_product"] as const;

export type VectorDistanceMetric = (typeof vectorDistanceMetrics)[number];

/**
 * Returns the vector in the form that is stored and compared. With cosine distance it is
 * normalized, and a zero vector yields undefined.
 */
export function normalizeVectorForMetric(
  distance: VectorDistanceMetric,
  vector: Float32Array,
): Float32Array | undefined {
  if (distance !== "cosine") return vector;
  const length = Math.sqrt(dot(vector, vector, 0));
  return length > 0 ? vector.map((value) => value / length) : undefined;
}

/** Scores `vector` against the vector that starts at offset `at` in `others`. */
export type ScoreFunction = (vector: Float32Array, others: Float32Array, at: number) => number;

/**
 * The score functions for vectors from normalizeVectorForMetric(). They round to float32, the
 * precision of the vectors, so that equal vectors score 1.
 */
export const scoreFunctions: Readonly<Record<VectorDistanceMetric, ScoreFunction>> = {
  cosine: (a, b, at) => Math.fround(Math.min(Math.max((1 + dot(a, b, at)) / 2, 0), 1)),
  dot_product: (a, b, at) => Math.fround((1 + dot(a, b, at)) / 2),
  euclidean: (a, b, at) => Math.fround(1 / (1 + squaredDistance(a, b, at))),
};

/** Computes a dot product with four independent sums, which the processor can pipeline. */
function dot(a: Float32Array, b: Float32Array, from: number): number {
  const { length } = a;
  const last = length - (length % 4);
  let at = 0;
  let w = 0;
  let x = 0;
  let y = 0;
  let z = 0;
  for (; at < last; at += 4) {
    w += (a[at] as number) * (b[from + at] as number);
    x += (a[at + 1] as number) * (b[from + at + 1] as number);
    y += (a[at + 2] as number) * (b[from + at + 2] as number);
    z += (a[at + 3] as number) * (b[from + at + 3] as number);
  }
  for (; at < length; at++) w += (a[at] as number) * (b[from + at] as number);
  return w + x + y + z;
}

function squaredDistance(a: Float32Array, b: Float32Array, from: number): number {
  const { length } = a;
  const last = length - (length % 4);
  let at = 0;
  let w = 0;
  let x = 0;
  let y = 0;
  let z = 0;
  for (; at < last; at += 4) {
    const p = (a[at] as number) - (b[from + at] as number);
    const q = (a[at + 1] as number) - (b[from + at + 1] as number);
    const r = (a[at + 2] as number) - (b[from + at + 2] as number);
    const s = (a[at + 3] as number) - (b[from + at + 3] as number);
    w += p * p;
    x += q * q;
    y += r * r;
    z += s * s;
  }
  for (; at < length; at++) w += ((a[at] as number) - (b[from + at] as number)) ** 2;
  return w + x + y + z;
}
