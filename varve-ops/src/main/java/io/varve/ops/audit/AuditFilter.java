// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.audit;

import io.varve.api.Problem;
import io.varve.api.audit.AuditRecord;
import io.varve.api.audit.ReadAudit;
import io.varve.ops.auth.Caller;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/// Selects the audit records that a caller asks for and may see.
record AuditFilter(Caller caller, ReadAudit request) {
  /// The record as the caller sees it, or null if it is left out.
  @Nullable AuditRecord apply(AuditRecord record) {
    if (!caller.sees(record) || !matches(record)) {
      return null;
    }

    return caller.readsTextsOf(record.actor(), record.channel()) ? record : withoutText(record);
  }

  /// Uses only the fields that [#withoutText] keeps, or a search would reveal the others.
  private boolean matches(AuditRecord record) {
    String search = request.search();
    return (request.pool() == null || record.pools().contains(request.pool()))
        && (request.actor() == null || Caller.nameMatches(record.actor(), request.actor()))
        && (request.operation() == null || record.operation().equals(request.operation()))
        && (!request.failed()
            || record.outcome() == AuditRecord.Outcome.FAILED
            || record.outcome() == AuditRecord.Outcome.DENIED)
        && (search == null
            || contains(record.subject(), search)
            || namesWithoutPool(record, search)
            || contains(record.actor(), search));
  }

  /// A subject is recorded as it was typed, which may be `web` for `main/web`.
  private static boolean namesWithoutPool(AuditRecord record, String search) {
    int slash = search.indexOf('/');
    return slash > 0
        && !record.subject().contains("/")
        && record.pools().contains(search.substring(0, slash))
        && contains(record.subject(), search.substring(slash + 1));
  }

  private static boolean contains(String text, String part) {
    return text.toLowerCase(Locale.ROOT).contains(part.toLowerCase(Locale.ROOT));
  }

  private static AuditRecord withoutText(AuditRecord record) {
    Problem problem = record.problem();
    return new AuditRecord(
        record.id(),
        record.time(),
        record.requestId(),
        record.actor(),
        record.channel(),
        record.operation(),
        record.subject(),
        record.pools(),
        record.outcome(),
        null,
        problem == null
            ? null
            : Problem.of(
                problem.status(),
                problem.code(),
                problem.code() + " (this token may not read the details)",
                null,
                problem.exitCode()),
        record.warnings().isEmpty() ? List.of() : List.of("this token may not read the warnings"));
  }
}
