/**
 * Certificate policies. No particular policy is required of a chain, so they matter only where an authority requires an
 * explicit one. Then the deepest level of the valid policy tree decides, and only that level is kept. Source: RFC 5280
 * §6.1.
 */

/** Policies are encoded object ids, in hex. A limit counts certificates, and is infinite when absent. */
export interface Policies {
  readonly ids: readonly string[];
  readonly mappings: readonly { readonly issuerId: string; readonly subjectId: string }[];
  readonly requireExplicitAfter: number;
  readonly inhibitMappingAfter: number;
  readonly inhibitAnyAfter: number;
}

interface Link {
  readonly issuer: string;
  readonly subject: string;
  readonly policies: Policies;
}

const anyPolicy = "551d2000";

/** `chain` goes from the leaf to the anchor, whose own policies do not count. */
export function hasValidPolicies(chain: readonly Link[]): boolean {
  const [leaf, ...authorities] = chain.slice(0, -1);
  if (leaf === undefined) return true;
  let expected: ReadonlySet<string> = new Set([anyPolicy]);
  let [explicit, mapping, any] = [chain.length, chain.length, chain.length];
  for (const { issuer, subject, policies } of authorities.reverse()) {
    const step = issuer === subject ? 0 : 1;
    const valid = validPolicies(policies, expected, { allowsAny: any > 0 || step === 0 });
    const { mappings } = policies;
    if (mappings.some(({ issuerId, subjectId }) => issuerId === anyPolicy || subjectId === anyPolicy)) return false;
    const mapped = mapping > 0 ? mappings.filter(({ issuerId }) => valid.has(issuerId) || valid.has(anyPolicy)) : [];
    for (const { issuerId } of mappings) valid.delete(issuerId);
    expected = new Set([...valid, ...mapped.map(({ subjectId }) => subjectId)]);
    explicit = Math.min(explicit - step, policies.requireExplicitAfter);
    mapping = Math.min(mapping - step, policies.inhibitMappingAfter);
    any = Math.min(any - step, policies.inhibitAnyAfter);
  }
  const isRequired = explicit <= 1 || leaf.policies.requireExplicitAfter === 0;
  return !isRequired || validPolicies(leaf.policies, expected, { allowsAny: any > 0 }).size > 0;
}

function validPolicies(
  { ids }: Policies,
  expected: ReadonlySet<string>,
  { allowsAny }: { readonly allowsAny: boolean },
): Set<string> {
  const named = ids.filter((id) => id !== anyPolicy && (expected.has(id) || expected.has(anyPolicy)));
  return new Set(allowsAny && ids.includes(anyPolicy) ? [...named, ...expected] : named);
}
