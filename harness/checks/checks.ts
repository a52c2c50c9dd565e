/** Counts the checks of a program that runs outside vitest, and prints the closing line that CI adds up. */

export interface Totals {
  readonly passed: number;
  readonly failed: number;
  /** Checks that this machine cannot run. The program prints the reason for each. */
  readonly skipped?: number;
}

export class Checks implements Totals {
  passed = 0;
  failed = 0;

  /** The check fails if `work` throws or rejects. */
  async run(name: string, work: () => unknown): Promise<void> {
    const startedAt = performance.now();
    try {
      await work();
      this.passed++;
      console.log(`✓ ${name} (${((performance.now() - startedAt) / 1000).toFixed(1)} s)`);
    } catch (error) {
      this.failed++;
      console.log(`✗ ${name}\n    ${error instanceof Error ? error.stack : String(error)}`);
    }
  }
}

/** Prints the closing line and returns the exit code. A run that checked nothing has failed. */
export function report({ passed, failed, skipped = 0 }: Totals, name?: string): number {
  const isEmpty = !(passed + failed > 0);
  if (isEmpty) console.log("✗ nothing was checked");
  const counts = isEmpty ? "0 passed, 1 failed" : `${passed} passed, ${failed} failed`;
  console.log(`${name === undefined ? "" : `${name}: `}${counts}${skipped > 0 ? `, ${skipped} skipped` : ""}`);
  return isEmpty || failed > 0 ? 1 : 0;
}
