// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.audit;

import io.varve.api.Permission;
import io.varve.api.audit.AuditRecord;
import io.varve.ops.Caller;
import org.jspecify.annotations.Nullable;

/// Selects the audit records that a caller asks for and may see.
record AuditFilter(Caller caller, @Nullable String pool, @Nullable String actor) {
  /// The record as the caller sees it, or null if it is left out.
  @Nullable AuditRecord apply(AuditRecord record) {
    if (!caller.sees(record)
        || (pool != null && !record.pools().contains(pool))
        || (actor != null && !record.actor().equals(actor))) {
      return null;
    }
    // A request may name files inside a guest.
    return caller.has(Permission.READ_DATA) ? record : record.withoutRequest();
  }
}
