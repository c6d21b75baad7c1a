// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import io.varve.api.Problem;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.hook.Failure;
import io.varve.ops.hook.Notifier;
import io.varve.ops.json.ApiJson;
import java.time.Instant;
import java.time.InstantSource;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.UUID;

/// Passes takeovers and failed restarts to the audit log and the failure hooks of every host,
/// through the cluster's store. A host that was down gets them when it returns. Thread-safe.
public final class ClusterEvents {
  private static final String EVENTS = "events/";
  private static final String DELIVERED = "events-delivered/";
  private static final int MAX_KEPT = 200;

  /// @param action for the audit log
  /// @param subject `VM NAME` or `host NAME`
  /// @param affects see [Failure#affects]
  public record Event(
      Instant time,
      String action,
      EventSubject subject,
      List<String> pools,
      String message,
      String cure,
      List<String> affects) {
    public Event {
      // An earlier release has stored none.
      affects = Objects.requireNonNullElse(affects, List.of());
    }
  }

  private final ClusterStore store;
  private final InstantSource clock;

  public ClusterEvents(ClusterStore store, InstantSource clock) {
    this.store = store;
    this.clock = clock;
  }

  /// @param affected the VMs and disks whose hooks get the event too
  public void hostFailed(
      String host, List<String> pools, Collection<ScheduleSubject> affected, String message) {
    publish(
        new Event(
            clock.instant(),
            "hostFailed",
            EventSubject.of("host " + host),
            pools,
            message,
            "See: varve cluster status",
            affected.stream().map(ScheduleSubject::argument).toList()));
  }

  public void vmFailed(VmRecord vm, String message) {
    publish(
        new Event(
            clock.instant(),
            "vmFailed",
            EventSubject.vm(vm.name()),
            vm.pools(),
            message,
            ClusterHealth.cure(vm.name()),
            List.of()));
  }

  public void changesLeftBehind(String vm, String message) {
    String cure = "Apply what you need on its new host, then delete that directory.";
    publish(
        new Event(
            clock.instant(), "vmFailed", EventSubject.vm(vm), List.of(), message, cure, List.of()));
  }

  private void publish(Event event) {
    store.put(EVENTS + UUID.randomUUID(), ApiJson.compact(event), ClusterStore.Lifetime.PERMANENT);
  }

  /// Delivers what this host has not delivered yet, and deletes the oldest events. A crash may
  /// repeat a delivery. A new member begins with the events after its first call.
  ///
  /// @return what went wrong with the hooks
  public List<String> deliver(UUID self, OperationContext context) {
    ClusterStore.Entry cursor = store.get(DELIVERED + self).orElse(null);
    List<ClusterStore.Entry> all =
        store.list(EVENTS).stream()
            .sorted(Comparator.comparingLong(ClusterStore.Entry::revision))
            .toList();
    long newest = all.isEmpty() ? 0 : all.getLast().revision();
    long delivered = cursor == null ? newest : Long.parseLong(cursor.value());
    List<Failure> failures = new ArrayList<>();
    for (ClusterStore.Entry entry : all) {
      if (entry.revision() > delivered) {
        Event event = ApiJson.read(entry.value(), Event.class);
        String message =
            "%s (at %s)".formatted(event.message(), event.time().truncatedTo(ChronoUnit.SECONDS));
        context.auditScheduled(
            "cluster",
            event.action(),
            event.subject().toString(),
            event.pools(),
            Problem.of(503, "cluster-event", message, event.cure()));
        FailureCause cause =
            FailureCause.of(FailureCause.Step.CLUSTER, event.action()).at(entry.key());
        failures.add(
            new Failure(event.subject(), message, event.cure(), null, event.affects(), cause));
      }
    }
    List<String> problems = Notifier.send(context, failures);
    if (cursor == null || newest > delivered) {
      store.put(DELIVERED + self, String.valueOf(newest), ClusterStore.Lifetime.PERMANENT);
    }
    all.subList(0, Math.max(0, all.size() - MAX_KEPT)).forEach(old -> store.delete(old.key()));
    return problems;
  }
}
