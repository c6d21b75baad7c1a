// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import io.varve.api.Channel;
import io.varve.api.Operation;
import io.varve.api.Problem;
import io.varve.api.Response;
import io.varve.api.Secret;
import io.varve.api.audit.AuditRecord;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.run.Run;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepReport;
import io.varve.engine.view.NameWithId;
import io.varve.ops.json.ApiJson;
import io.varve.ops.json.Outcome;
import io.varve.ops.json.RecordFields;
import java.lang.reflect.RecordComponent;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// Writes the audit records of one request. A start without an outcome marks a crash.
final class RequestAudit {
  /// The subject names this many items of a list.
  private static final int NAMED = 4;

  private final Operation<?, ?> operation;
  private final Record request;
  private final String requestId;
  private final RequestContext context;
  private final TokenLimits limits;
  private final Instant began;
  private final AtomicBoolean started = new AtomicBoolean();

  RequestAudit(
      Operation<?, ?> operation,
      Record request,
      String requestId,
      RequestContext context,
      TokenLimits limits) {
    this.operation = operation;
    this.request = request;
    this.requestId = requestId;
    this.context = context;
    this.limits = limits;
    this.began = context.clock().instant();
  }

  /// A preview changes nothing, and its record would read like that of the action.
  private boolean isAudited() {
    return operation.audited() && !Outcome.isDryRun(request);
  }

  void started() {
    if (!isAudited()) {
      return;
    }
    String pool = field("pool");
    String disk = field("disk");
    if (pool != null) {
      context.concerns(pool);
    } else if (disk != null) {
      context.internals().poolsWithDisk(disk).forEach(context::concerns);
    }
    context.run().open(requestId, operation.id(), began, this::recordStart);
    if (!mayBeIdle()) {
      recordStart();
    }
  }

  /// A timer runs upkeep all day. Its start is recorded once it has found work.
  private boolean mayBeIdle() {
    return operation.equals(ScheduleOperations.UPKEEP)
        && Set.of(Channel.COMMAND, Channel.SCHEDULE).contains(context.caller().channel());
  }

  private void recordStart() {
    if (!started.getAndSet(true)) {
      write(AuditRecord.Outcome.STARTED, began, new Outcome(null, List.of()), null);
    }
  }

  /// A result has been returned, of which a part may have failed.
  void returned(Response<?> response) {
    if (!isAudited()) {
      return;
    }
    if (started.get() || !(response.result() instanceof UpkeepReport report && report.isIdle())) {
      end(Outcome.of(request, response), true);
    }
  }

  /// A request that was denied is recorded even if it would have changed nothing.
  ///
  /// @throws io.varve.api.ApiException instead, if its token has been denied too often
  void failed(Problem problem) {
    if (isAudited() || AuditRecord.Outcome.of(problem) == AuditRecord.Outcome.DENIED) {
      end(new Outcome(problem, context.warnings()), false);
    }
  }

  private void end(Outcome outcome, boolean returned) {
    if (context.run().isOpen()) {
      recordStart();
    }
    context
        .run()
        .close(
            outcome,
            returned,
            run ->
                write(
                    AuditRecord.Outcome.of(outcome.problem()),
                    context.clock().instant(),
                    outcome,
                    run));
  }

  private boolean write(
      AuditRecord.Outcome word, Instant time, Outcome outcome, @Nullable Run run) {
    AuditRecord record =
        new AuditRecord(
            0,
            time,
            requestId,
            context.caller().name(),
            context.caller().channel(),
            operation.id(),
            subject(),
            context.pools(),
            word,
            withoutSecrets(),
            outcome.problem(),
            outcome.warnings());
    limits.charge(context.caller(), record, started.get());
    if (run != null) {
      limits.charge(context.caller(), run);
    }
    return context.write(record, run);
  }

  private JsonNode withoutSecrets() {
    ObjectNode fields = (ObjectNode) ApiJson.tree(request);
    for (RecordComponent field : request.getClass().getRecordComponents()) {
      if (field.isAnnotationPresent(Secret.class)) {
        fields.remove(RecordFields.name(field));
      }
    }
    return fields;
  }

  /// What the request names, as on the command line: `main/web@monday`.
  private String subject() {
    String pool = field("pool");
    String disk = field("disk");
    String owner = disk != null ? disk : vm();
    if (owner == null) {
      for (String name : List.of("snapshots", "disks")) {
        if (field("name") == null
            && RecordFields.value(request, name) instanceof List<?> all
            && !all.isEmpty()) {
          String first =
              all.stream().limit(NAMED).map(RequestAudit::name).collect(Collectors.joining(", "));
          return all.size() > NAMED ? first + " and " + (all.size() - NAMED) + " more" : first;
        }
      }
      return Stream.of(pool, field("name"), field("what"), field("job"))
          .filter(Objects::nonNull)
          .collect(Collectors.joining("/"));
    }
    List<String> pools = context.pools();
    if (disk != null && pool == null && pools.size() == 1 && !disk.contains("/")) {
      pool = pools.getFirst();
    }
    String snapshot = field("snapshot");
    if (snapshot == null && operation.path().endsWith("/snapshots")) {
      snapshot = field("name");
    }
    return (pool == null ? "" : pool + "/") + owner + (snapshot == null ? "" : "@" + snapshot);
  }

  /// For a restore, the VM that it creates: by default the last name of `POOL/VM#ID`.
  private @Nullable String vm() {
    if (RecordFields.value(request, "vms") instanceof List<?> vms && !vms.isEmpty()) {
      return vms.stream().limit(NAMED).map(RequestAudit::name).collect(Collectors.joining(","))
          + (vms.size() > NAMED ? ",..." : "");
    }
    String source = field("source");
    return source != null && request instanceof RestoreVm restore
        ? Objects.requireNonNullElse(
            restore.as(), source.substring(source.lastIndexOf('/') + 1).split("#", 2)[0])
        : field("vm");
  }

  private @Nullable String field(String name) {
    return RecordFields.value(request, name) instanceof String text ? name(text) : null;
  }

  /// The ids are in the record's fields.
  private static String name(Object value) {
    return NameWithId.parse(value.toString()).name();
  }
}
