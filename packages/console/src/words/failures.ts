/** What to do after a request has failed. */

import type { FailureCause } from "../gateway/failure-cause.js";
import { both } from "./both.js";

export const failureWords = {
  advice: both<Readonly<Record<FailureCause, string>>>(
    {
      notPermitted: "Your roles do not permit this. A user with the root role can grant the permission.",
      unavailable: "The member is unavailable or has no leader. The Cluster page shows what to do.",
      damaged: "A member's data is damaged. The Cluster page shows what to do.",
      noSpace: "The database is full, and accepts only reads and deletes. The Cluster page shows what to do.",
      tooLarge: "A member accepts requests of up to 1.5 MB, unless its --max-request-bytes is raised.",
      leaseEnded: "The lease has expired or been revoked, and its keys have been deleted.",
      compacted: "The data of this revision has been discarded. Choose a later revision, or restore a backup.",
      commonName:
        "The member refuses your client certificate here, because it has a common name and authentication is on. Give the browser, or etcd console, a certificate without a common name. Then sign in with a password.",
    },
    {
      notPermitted: "你的角色没有这项权限，可请拥有 root 角色的人授予。",
      unavailable: "该成员不可用或没有 leader。处理方法见“集群”页。",
      damaged: "有成员的数据已损坏。处理方法见“集群”页。",
      noSpace: "数据库已满，只接受读取和删除。处理方法见“集群”页。",
      tooLarge: "除非调高 --max-request-bytes，成员最多接受 1.5 MB 的请求。",
      leaseEnded: "该租约已过期或被撤销，其键已被删除。",
      compacted: "该版本的数据已被丢弃。请选择较新的版本，或从备份恢复。",
      commonName:
        "你的客户端证书带有通用名称（CN），且认证已开启，因此该成员在此拒绝它。请为浏览器或 etcd console 改用不带通用名称的证书，然后用密码登录。",
    },
  ),
};
