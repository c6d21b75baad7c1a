// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.engine.CancelledException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.VmSchedules;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destinations;
import io.varve.ops.repository.RepositoryTarget;
import java.io.IOException;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/// Backs VMs up to all of their repositories that are connected. It keeps those open for the next
/// VM, so that they share the listing and the index. For one thread.
public final class DirectUpkeep implements AutoCloseable {

  private final OperationContext context;
  private final Map<Destination, RepositoryTarget> open = new HashMap<>();

  public DirectUpkeep(OperationContext context) {
    this.context = context;
  }

  /// Fails unless a destination has got the backup. [DirectBackup.Result#failures] has the others,
  /// except drives that are absent; their next transfer reports them, and tries again.
  public DirectBackup.Result backUp(DirectBackup.Request request) {
    String vm = request.vm();
    context.run().expect(EventSubject.vm(vm));
    SequencedMap<Destination, RepositoryTarget> targets = new LinkedHashMap<>();
    Map<Destination, VarveException> failures = new LinkedHashMap<>();
    List<Destination> all = destinations(vm);
    for (Destination to : all) {
      if (LocalDrive.absent(context, to).isPresent()) {
        disconnect(to);
      } else {
        connect(to, targets, failures);
      }
    }
    DirectBackup.Result result =
        targets.isEmpty() ? null : DirectBackup.run(context, request, targets);
    if (result != null) {
      failures.putAll(result.failures());
      result.failures().putAll(failures);
    }
    failures.forEach((to, why) -> {
      disconnect(to);
      DirectBackup.recordFailure(context, vm, to, why.reason(), why.code());
    });
    if (result == null || result.stored().isEmpty()) {
      throw failures.values().stream().findFirst().orElseGet(() -> unreachable(vm, all));
    }
    return result;
  }

  /// Drives first, so that a slow bucket cannot cost them their backup.
  private List<Destination> destinations(String vm) {
    return context.internals().vmDirectory().destinations(vm).stream()
        .map(Destinations::parse)
        .filter(Destination::isRepository)
        .sorted(
            Comparator.comparing((Destination to) -> LocalDrive.of(context, to).isEmpty())
                .thenComparing(Destination::toString))
        .toList();
  }

  /// The failure of a VM none of whose repositories can be tried.
  public static VarveException unreachable(String vm, List<Destination> destinations) {
    return destinations.isEmpty()
        ? new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' is backed up directly, and has no repository".formatted(vm),
            "Name one: varve vm protect %s --to repo::NAME".formatted(vm))
        : new RefusedException(
            ProblemCode.VM_REFUSED,
            "none of its repositories is connected: "
                + destinations.stream()
                    .map(Destination::toString)
                    .collect(Collectors.joining(", ")),
            "Connect and mount a drive.");
  }

  private void connect(
      Destination to,
      Map<Destination, RepositoryTarget> targets,
      Map<Destination, VarveException> failures) {
    try {
      RepositoryTarget target = open.get(to);
      if (target == null) {
        target =
            new RepositoryTarget(
                context, Destinations.repository(to), RepositoryTarget.Options.SCHEDULED);
        open.put(to, target);
      }
      targets.put(to, target);
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      failures.put(to, e);
    } catch (IOException e) {
      failures.put(to, context.internals().directVms().explain(e));
    }
  }

  private void disconnect(Destination to) {
    RepositoryTarget target = open.remove(to);
    try {
      if (target != null) {
        target.close();
      }
    } catch (StoreException e) {
      context.warn("%s may keep a stale lock: %s".formatted(to, e.reason()));
    }
  }

  /// The backups of a schedule.
  public VmSchedules.DirectBackups reportingTo(Consumer<UpkeepEvent> events) {
    return (vm, name) -> {
      DirectBackup.Result result =
          backUp(DirectBackup.Request.automatic(context, vm, name, false, true));
      List<String> pools = context.internals().poolsOfVm(vm);
      Consumer<UpkeepEvent> report = event -> events.accept(event.withPools(pools));
      EventSubject subject = EventSubject.vm(vm);
      report.accept(
          new UpkeepEvent(
              UpkeepEvent.Kind.COPIED,
              subject,
              List.of(result.name()),
              describe(result),
              "",
              0,
              List.of()));
      result
          .notes()
          .forEach(text ->
              report.accept(
                  new UpkeepEvent(
                      UpkeepEvent.Kind.NOTE,
                      subject,
                      List.of(result.name()),
                      text,
                      "",
                      0,
                      List.of())));
      VarveException notQuiesced = result.notQuiesced();
      if (notQuiesced != null) {
        report.accept(
            UpkeepEvent.failed(
                subject,
                FailureCause.of(FailureCause.Step.SNAPSHOT, "not-quiesced"),
                notQuiesced(result.name(), notQuiesced),
                notQuiesced.cure()));
      }
      VarveException incomplete = result.incomplete();
      if (incomplete != null) {
        report.accept(
            UpkeepEvent.failed(
                subject,
                FailureCause.of(FailureCause.Step.SNAPSHOT, "incomplete-state"),
                incomplete.reason(),
                incomplete.cure()));
      }
      return result.name();
    };
  }

  public static String notQuiesced(String name, VarveException why) {
    return "@%s is only crash-consistent, the guest was not quiesced: %s"
        .formatted(name, why.reason());
  }

  /// Such as `read 12 MiB; stored 3 MiB in repo::usb`.
  public static String describe(DirectBackup.Result result) {
    return result.stored().entrySet().stream()
        .map(each ->
            "%s in %s"
                .formatted(
                    ByteSize.human(
                        each.getValue().bytes().values().stream().mapToLong(Long::longValue).sum()),
                    each.getKey()))
        .collect(
            Collectors.joining(
                ", ", "read %s; stored ".formatted(ByteSize.human(result.readBytes())), ""));
  }

  @Override
  public void close() {
    List.copyOf(open.keySet()).forEach(this::disconnect);
  }
}
