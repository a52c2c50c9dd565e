/**
 * An open-addressing hash table with numeric keys, for short-lived entries such as pending requests.
 *
 * A `Map` is unsuitable. V8 rehashes it into a new table every few deletions, and the old table points to the new one.
 * Once such a table has been promoted to the old generation, it keeps the whole chain of its successors alive, with
 * every entry that they held. The young-generation collector can then free none of these entries until the next full
 * collection. Here the table stays in place, and a deletion leaves no reference behind.
 */

const capacityBitsMin = 4;
/** A table of this size or less is not worth making smaller. */
const keptBits = 10;
/** 2^32 divided by the golden ratio. It is odd, and spreads small differences over the highest bits of a product. */
const goldenMultiplier = 0x9e37_79b1;

export class IdTable<Value extends object> {
  /** An odd number. A key's home slot is derived from its product with the key. */
  readonly #multiplier: number;
  #capacityBits = capacityBitsMin;
  #keys = new Float64Array(1 << capacityBitsMin);
  /** The value of each slot; undefined = the slot is free. */
  #values: (Value | undefined)[] = new Array(1 << capacityBitsMin).fill(undefined);
  #size = 0;

  /** `seed` is a random 32-bit number wherever others choose the keys: they must not know which ones collide. */
  constructor(seed: number = goldenMultiplier) {
    this.#multiplier = seed | 1;
  }

  get size(): number {
    return this.#size;
  }

  get(key: number): Value | undefined {
    return this.#values[this.#slotOf(key)];
  }

  /** `key` is a safe integer ≥ 0. */
  set(key: number, value: Value): void {
    let slot = this.#slotOf(key);
    if (this.#values[slot] === undefined) {
      if (this.#size * 2 >= this.#values.length) {
        this.#resize(this.#capacityBits + 1);
        slot = this.#slotOf(key);
      }
      this.#size++;
    }
    this.#keys[slot] = key;
    this.#values[slot] = value;
  }

  /** Removes `key` and returns its value; undefined when it was not there. */
  take(key: number): Value | undefined {
    let free = this.#slotOf(key);
    const taken = this.#values[free];
    if (taken === undefined) return undefined;
    // Entries that a collision has displaced move back, so that a lookup can stop at the first free slot.
    const mask = this.#values.length - 1;
    for (let slot = (free + 1) & mask; this.#values[slot] !== undefined; slot = (slot + 1) & mask) {
      const home = this.#homeOf(this.#keys[slot] as number);
      if (((slot - home) & mask) < ((slot - free) & mask)) continue;
      this.#keys[free] = this.#keys[slot] as number;
      this.#values[free] = this.#values[slot];
      free = slot;
    }
    this.#values[free] = undefined;
    this.#size--;
    if (this.#size * 16 < this.#values.length && this.#capacityBits > keptBits) this.#resize(this.#capacityBits - 2);
    return taken;
  }

  clear(): void {
    this.#size = 0;
    this.#values = [];
    this.#resize(capacityBitsMin);
  }

  /** A copy of the entries whose value `isWanted`, by ascending key. */
  entries(isWanted: (value: Value, key: number) => boolean = () => true): [key: number, value: Value][] {
    if (this.#size === 0) return [];
    const keys = new Float64Array(this.#size);
    let count = 0;
    for (let slot = 0; slot < this.#values.length; slot++) {
      const value = this.#values[slot];
      const key = this.#keys[slot] as number;
      if (value !== undefined && isWanted(value, key)) keys[count++] = key;
    }
    // A typed array sorts numerically without calling a comparator.
    return Array.from(keys.subarray(0, count).sort(), (key) => [key, this.get(key) as Value]);
  }

  /** A copy of the values, by ascending key. */
  values(): Value[] {
    return this.entries().map(([, value]) => value);
  }

  /**
   * Returns the values that match `isWanted` in `count` slots from `slot` on, and the slot to continue from, which is 0
   * after the last. It lets a caller scan a large table in parts.
   */
  part(slot: number, count: number, isWanted: (value: Value) => boolean): { values: Value[]; next: number } {
    const end = Math.min(slot + count, this.#values.length);
    const values: Value[] = [];
    for (let at = slot; at < end; at++) {
      const value = this.#values[at];
      if (value !== undefined && isWanted(value)) values.push(value);
    }
    return { values, next: end === this.#values.length ? 0 : end };
  }

  #homeOf(key: number): number {
    // The highest bits of the first product would not do: some multipliers give consecutive keys the same few values.
    const product = Math.imul(key, this.#multiplier);
    return Math.imul(product ^ (product >>> 15), goldenMultiplier) >>> (32 - this.#capacityBits);
  }

  /** The slot of `key`, or the free one where it would go. */
  #slotOf(key: number): number {
    const mask = this.#values.length - 1;
    let slot = this.#homeOf(key);
    while (this.#keys[slot] !== key && this.#values[slot] !== undefined) slot = (slot + 1) & mask;
    return slot;
  }

  #resize(capacityBits: number): void {
    const keys = this.#keys;
    const values = this.#values;
    this.#capacityBits = capacityBits;
    this.#keys = new Float64Array(1 << capacityBits);
    this.#values = new Array(1 << capacityBits).fill(undefined);
    for (let from = 0; from < values.length; from++) {
      const value = values[from];
      if (value === undefined) continue;
      const slot = this.#slotOf(keys[from] as number);
      this.#keys[slot] = keys[from] as number;
      this.#values[slot] = value;
    }
  }
}
