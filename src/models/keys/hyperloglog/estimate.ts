/** Otmar Ertl's improved estimator for HyperLogLog, which Redis uses since version 5. */

export const REGISTER_INDEX_BITS = 14;
export const REGISTER_COUNT = 2 ** REGISTER_INDEX_BITS;
/** The bits of a hash in which zeros are counted. */
export const HASH_RANK_BITS = 64 - REGISTER_INDEX_BITS;

/**
 * Estimates the number of distinct elements. `histogram[v]` is the number of registers with value
 * v.
 */
export function estimateCardinality(histogram: Uint32Array): number {
  const share = (rank: number): number => (histogram[rank] as number) / REGISTER_COUNT;
  let sum = REGISTER_COUNT * tau(1 - share(HASH_RANK_BITS + 1));
  for (let rank = HASH_RANK_BITS; rank > 0; rank--) sum = (sum + (histogram[rank] as number)) / 2;
  sum += REGISTER_COUNT * sigma(share(0));
  return Math.round(((Math.LOG2E / 2) * REGISTER_COUNT ** 2) / sum);
}

/** Computes Ertl's σ(x) = x + Σ x^(2^k) · 2^(k−1), for k ≥ 1. */
function sigma(x: number): number {
  if (x === 1) return Infinity;
  let sum = x;
  for (let power = x * x, weight = 1; power > 0; power *= power, weight *= 2) sum += power * weight;
  return sum;
}

/** Computes Ertl's τ(x) = (1 − x − Σ (1 − x^(2^−k))² · 2^−k) / 3, for k ≥ 1. */
function tau(x: number): number {
  if (x === 0 || x === 1) return 0;
  let sum = 1 - x;
  for (let k = 1, root = Math.sqrt(x); k <= 64; k++, root = Math.sqrt(root)) {
    sum -= (1 - root) ** 2 / 2 ** k;
  }
  return sum / 3;
}
