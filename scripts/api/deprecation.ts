/**
 * Marks every export of a deprecated entry point in its declaration file, for the package's tarball. The marks are not in the
 * sources, because our own packages import the same entry points, and editors would strike those imports through.
 */

const mark = "/** @deprecated Not meant for use outside etcd-ts. It keeps working; see docs/reference/api.md. */ ";

/** The compiler reads the tag of a re-export only on the name itself. */
export function withDeprecations(declarations: string): string {
  return withoutDeprecations(declarations)
    .replace(/(?<=^export (?:type )?\{)[^}]*/gm, (names) => names.replace(/\w[^,]*/g, `${mark}$&`))
    .replace(/^export (?!(type )?\{)/gm, `${mark}$&`);
}

export function withoutDeprecations(declarations: string): string {
  return declarations.replaceAll(mark, "");
}
