/**
 * Generates random geometries and geospatial conditions at scales from millimetres to continents,
 * including at the boundaries of index cells.
 */
import type { Random } from "../../src/ports/random.ts";

type Pair = readonly [number, number];

const centers: readonly Pair[] = [
  [0, 0],
  [45, 35.26],
  [180, 10],
  [13.4, 52.5],
  [-70, 89.5],
];
const sizes = [1e-7, 1e-4, 0.01, 1, 25];

export class RandomGeometry {
  readonly #random: Pick<Random, "next">;
  readonly #center: Pair;
  /** The extent of the generated shapes, in degrees. */
  readonly size: number;

  constructor(random: Pick<Random, "next">, size?: number) {
    this.#random = random;
    this.#center = this.pick(centers);
    this.size = size ?? this.pick(sizes);
  }

  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random.next() * items.length)] as T;
  }

  pair(): Pair {
    const offset = (): number => (2 * this.#random.next() - 1) * this.size;
    const [x, y] = this.#center;
    return this.#random.next() < 0.05 ? this.#center : onEarth(x + offset(), y + offset());
  }

  point(): object {
    return { type: "Point", coordinates: this.pair() };
  }

  /** Returns a ring whose vertices circle a point, so that it rarely intersects itself. */
  ring(): readonly Pair[] {
    const [x, y] = this.pair();
    const count = this.pick([3, 4, 7]);
    const size = this.size * this.pick([0.1, 0.5, 1]);
    const corners = Array.from({ length: count }, (_, at) => {
      const angle = (2 * Math.PI * at) / count;
      const radius = size * (0.3 + this.#random.next());
      return onEarth(x + radius * Math.cos(angle), y + radius * Math.sin(angle));
    });
    return [...corners, corners[0] as Pair];
  }

  polygon(): object {
    return { type: "Polygon", coordinates: [this.ring()] };
  }

  geometry(): object {
    return this.pick<() => object>([
      () => this.point(),
      () => this.point(),
      () => this.polygon(),
      () => ({ type: "LineString", coordinates: [this.pair(), this.pair(), this.pair()] }),
      () => ({ type: "MultiPoint", coordinates: [this.pair(), this.pair()] }),
      () => ({ type: "GeometryCollection", geometries: [this.point(), this.polygon()] }),
    ])();
  }

  /** Returns a condition for a field with a 2dsphere index. */
  sphereCondition(): object {
    return this.pick<() => object>([
      () => ({ $geoWithin: { $geometry: this.polygon() } }),
      () => ({ $geoIntersects: { $geometry: this.geometry() } }),
      () => ({ $geoWithin: { $centerSphere: [this.pair(), this.#length(Math.PI / 180)] } }),
      () => ({ $near: { $geometry: this.point(), ...this.#limits(111_000) } }),
      () => ({ $nearSphere: this.pair(), ...this.#limits(Math.PI / 180) }),
    ])();
  }

  /** Returns a condition for a field with a 2d index. */
  planeCondition(): object {
    return this.pick<() => object>([
      () => ({ $geoWithin: { $box: [this.pair(), this.pair()] } }),
      () => ({ $geoWithin: { $polygon: this.ring().slice(1) } }),
      () => ({ $geoWithin: { $center: [this.pair(), this.#length(1)] } }),
      () => ({ $geoWithin: { $centerSphere: [this.pair(), this.#length(Math.PI / 180)] } }),
      () => ({ $near: this.pair(), ...this.#limits(1) }),
      () => ({ $nearSphere: this.pair(), ...this.#limits(Math.PI / 180) }),
    ])();
  }

  #length(degree: number): number {
    return this.#random.next() * this.size * degree;
  }

  #limits(degree: number): object {
    const $minDistance = this.#length(degree / 2);
    const $maxDistance = this.#length(2 * degree);
    const both = { $minDistance, $maxDistance: $minDistance + $maxDistance };
    return this.pick([{}, { $maxDistance }, { $minDistance }, both]);
  }
}

function onEarth(x: number, y: number): Pair {
  return [x > 180 ? x - 360 : x < -180 ? x + 360 : x, Math.max(-90, Math.min(90, y))];
}
