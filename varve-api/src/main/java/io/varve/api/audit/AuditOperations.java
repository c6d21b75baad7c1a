// SPDX-License-Identifier: Apache-2.0
package io.varve.api.audit;

import io.varve.api.Operation;
import io.varve.api.Permission;

/// The operations that read the audit log.
public final class AuditOperations {
  public static final Operation<ReadAudit, AuditPage> READ =
      Operation.get("readAudit", "/audit", ReadAudit.class)
          .requires(Permission.VIEW, "Reads the audit log")
          .returns(AuditPage.class);

  public static final Operation<FollowEvents, EventFeed> FOLLOW =
      Operation.get("followEvents", "/events", FollowEvents.class)
          .requires(Permission.VIEW, "Streams audit records as server-sent events")
          .returns(EventFeed.class);

  private AuditOperations() {}
}
