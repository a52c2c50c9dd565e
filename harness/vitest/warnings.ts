/** Resolves with the process's next warning of that name. Node and libraries emit warnings of their own. */
export function nextWarning(name: string): Promise<Error> {
  return new Promise((resolve) => {
    const listener = (warning: Error): void => {
      if (warning.name !== name) return;
      process.off("warning", listener);
      resolve(warning);
    };
    process.on("warning", listener);
  });
}
