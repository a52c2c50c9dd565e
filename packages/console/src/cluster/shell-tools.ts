/** The console cannot see the shell into which its commands are pasted, and etcdctl refuses a flag whose variable is set there. */

import type { RemedyContext } from "@etcd-ts/api";

/** The beginnings of commands that work with and without the variables of etcdctl. */
export function shellTools({
  isAuthEnabled,
  mayUseTls,
}: {
  readonly isAuthEnabled: boolean;
  readonly mayUseTls: boolean;
}): NonNullable<RemedyContext["tools"]> {
  const user = isAuthEnabled ? ` ETCDCTL_USER="\${ETCDCTL_USER:-root}"` : "";
  const files = (mayUseTls ? ["cacert", "cert", "key"] : []).map((flag) => {
    const name = `ETCDCTL_${flag.toUpperCase()}`;
    return `\${${name}:+--${flag} "$${name}"}`;
  });
  return {
    etcdctl: (endpoints) => `ETCDCTL_ENDPOINTS=${endpoints}${user} etcdctl`,
    curl: ["curl", ...files].join(" "),
    isVariable: () => true,
  };
}
