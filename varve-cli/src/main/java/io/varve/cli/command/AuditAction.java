// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.Problem;
import io.varve.api.audit.AuditOperations;
import io.varve.api.audit.AuditPage;
import io.varve.api.audit.AuditRecord;
import io.varve.api.audit.ReadAudit;
import io.varve.cli.text.Table;
import io.varve.ops.Enums;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/// `varve audit`: reads the audit log.
@Command(
    name = "audit",
    description = {
      "Shows who did what, when, and with which result.",
      "The log covers commands, API requests and schedules that change something or read guest",
      "data, and denied requests. A request has one record for its start and one for its outcome.",
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve audit", "  varve audit --pool main --limit 10"})
final class AuditAction extends Action {
  @Option(
      names = "--limit",
      paramLabel = "N",
      description = "show this many records, at most 1000 (default: 100)")
  @Nullable Integer limit;

  @Option(
      names = "--after",
      paramLabel = "ID",
      description = "show the records that follow this one (default: the newest)")
  @Nullable Long after;

  @Option(names = "--before", paramLabel = "ID", description = "only records before this one")
  @Nullable Long before;

  @Option(names = "--pool", paramLabel = "POOL", description = "only records of this pool")
  @Nullable String pool;

  @Option(
      names = "--actor",
      paramLabel = "NAME",
      description = "only records of this user, token or schedule")
  @Nullable String actor;

  @Option(
      names = "--search",
      paramLabel = "TEXT",
      description = "only records with this text in their subject or actor")
  @Nullable String search;

  @Option(
      names = "--operation",
      paramLabel = "NAME",
      description = "only records of this operation, such as revertVm")
  @Nullable String operation;

  @Option(names = "--failed", description = "only requests that failed or were denied")
  boolean failed;

  @Override
  void run(Session session) {
    AuditPage page =
        session.call(
            AuditOperations.READ,
            new ReadAudit(after, before, limit, pool, actor, search, operation, failed));
    Table table =
        new Table(
                Table.Column.right("ID"),
                Table.Column.left("TIME"),
                Table.Column.left("ACTOR"),
                Table.Column.left("VIA"),
                Table.Column.left("OPERATION"),
                Table.Column.left("SUBJECT"),
                Table.Column.left("OUTCOME"))
            .spare("VIA", "ID");
    for (AuditRecord record : page.records()) {
      table.row(
          record.id(),
          session.time(record.time()),
          record.actor().isEmpty() ? "-" : record.actor(),
          Enums.word(record.channel()),
          record.operation(),
          record.subject().isEmpty() ? "-" : record.subject(),
          outcome(record));
    }
    session.answer(page, table, "no audit records");
  }

  private static String outcome(AuditRecord record) {
    Problem problem = record.problem();
    String word = Enums.word(record.outcome());
    if (problem == null) {
      return record.warnings().isEmpty() ? word : word + " with warnings";
    }
    return problem.code().equals("cancelled") ? "cancelled" : word + ": " + problem.code();
  }
}
