// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.engine.CancelledException;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.Replicas;
import io.varve.ops.CopyKind;
import io.varve.ops.OperationContext;
import io.varve.ops.RunLog;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.PeerLink;
import io.varve.ops.repository.RepositoryTarget;
import io.varve.ops.sharing.SharedUpkeep;
import java.io.Closeable;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Opens a connection for each destination of a run, and records failures for `replica list`.
final class ReplicationRound {
  private final OperationContext context;
  private final Replicas copies;
  private final Copies.Run run;
  private final boolean batch;
  private final DirectTransfers direct;

  /// See [Absences#histories]; null until it is needed.
  private @Nullable Map<String, HistoryPolicy> histories;

  /// @param copies of the view whose rights the run has
  /// @param disks all disks that the run will send
  /// @param batch nobody can type a password
  ReplicationRound(
      OperationContext context,
      Replicas copies,
      List<String> disks,
      Copies.Snapshotting policy,
      boolean batch) {
    this.context = context;
    this.copies = copies;
    this.run = copies.begin(disks, policy);
    this.batch = batch;
    this.direct = new DirectTransfers(context, policy);
    context.run().refreshVms();
  }

  /// @param followed upkeep replicates to the run's destinations, or is about to
  void includeSettings(boolean followed) {
    direct.followed = followed;
    copies.includeSettings(run, (vm, to) -> context.hostSettings(vm, to, followed));
  }

  void takeOver() {
    run.takeOver();
    direct.takeOver = true;
  }

  /// @param failures receives those of hooks that did not prevent a snapshot
  void useHooks(Consumer<String> failures) {
    direct.hooks = SharedUpkeep.snapshotHooks(context, failures);
    direct.hookFailures = failures;
    run.useHooks(direct.hooks, failures);
  }

  void includeMemory(boolean include) {
    run.includeMemory(include);
  }

  List<Replicas.Group> groups(List<String> disks, Destination place, Copies.Listener listener) {
    return copies.groups(run, disks, place.toString(), recording(place, listener));
  }

  /// A connection to one destination. For one thread.
  record Session(BiConsumer<List<String>, Copies.Listener> sender, Closeable transport)
      implements Closeable {
    void send(List<String> disks, Copies.Listener listener) {
      sender.accept(disks, listener);
    }

    @Override
    public void close() throws IOException {
      transport.close();
    }
  }

  /// If the destination cannot be reached, the session fails each disk without another attempt.
  Session connect(Destination place, RepositoryTarget.Options backups) throws IOException {
    String to = place.toString();
    try {
      if (place.isRepository()) {
        RepositoryTarget target =
            new RepositoryTarget(context, Destinations.repository(place), backups);
        return new Session(
            (disks, listener) -> {
              Copies.Listener excusing = excusing(place, false, listener);
              try (RunLog.Work _ = context.run().transfer(disks)) {
                copies.backUp(
                    run, direct.send(disks, place, target, excusing), to, target, excusing);
              }
            },
            target::close);
      }
      PeerLink.Connected peer = PeerLink.toReceiver(context, copies, place, batch);
      return new Session(
          (disks, listener) -> {
            try (RunLog.Work _ = context.run().transfer(disks)) {
              run.send(peer.client(), disks, place.disk(), to, excusing(place, false, listener));
            }
          },
          () -> {
            try (PeerLink _ = peer.link()) {
              peer.client().close();
            }
          });
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      return new Session(
          (disks, listener) ->
              disks.forEach(disk -> excusing(place, true, listener).failed(disk, e)),
          () -> {});
    }
  }

  /// The policy of a disk's VM, if that lets this destination be away.
  synchronized Optional<HistoryPolicy> ifMayBeAway(String disk, Destination place) {
    if (histories == null) {
      histories = Absences.histories(context, context.internals().vmSchedules().stored());
    }
    return Optional.ofNullable(histories.get(disk))
        .filter(each -> each.away().of(place.toString()).isPresent());
  }

  /// Gives its own code to the failure of a destination that may be away, and is.
  ///
  /// @param unreached the connection has failed
  private Copies.Listener excusing(Destination place, boolean unreached, Copies.Listener listener) {
    Copies.Listener recording = recording(place, listener);
    return new Copies.Listener() {
      @Override
      public void sent(CopyOutcome outcome) {
        recording.sent(outcome);
      }

      @Override
      public void failed(String disk, VarveException why) {
        VarveException failure = why;
        try {
          if (ifMayBeAway(disk, place).isPresent()) {
            failure = asAbsence(place, unreached, why);
          }
        } catch (VarveException e) {
          why.addSuppressed(e);
        }
        recording.failed(disk, failure);
      }
    };
  }

  /// A drive is looked at after the failure, because it may have been removed during a write.
  private VarveException asAbsence(Destination place, boolean unreached, VarveException why) {
    LocalDrive drive = LocalDrive.of(context, place).orElse(null);
    if (drive == null) {
      boolean away =
          why.code() == ProblemCode.POOL_GONE
              ? !place.isLocalPool() && why instanceof RefusedException
              : unreached && why.code() == ProblemCode.IO_ERROR;
      return away
          ? new StoreException(ProblemCode.DESTINATION_AWAY, why.reason(), why.cure(), why)
          : why;
    }
    return drive.presence().isPresent() || Absences.hasVmDisks(context, place)
        ? why
        : new StoreException(
            ProblemCode.DESTINATION_AWAY,
            "%s is away: %s".formatted(drive.place(), drive.describe()),
            "Connect and mount its drive." + drive.adviceToAdd(),
            why);
  }

  private Copies.Listener recording(Destination place, Copies.Listener listener) {
    return new Copies.Listener() {
      @Override
      public void sent(CopyOutcome outcome) {
        RunLog log = context.run();
        if (!outcome.sent().isEmpty()) {
          log.stored(
              outcome.disk(), place.toString(), outcome.sent().getLast(), outcome.sentBytes());
          outcome.warnings().forEach(text -> log.note(EventSubject.of(outcome.disk()), text));
        }
        log.finished(outcome.disk());
        listener.sent(outcome);
      }

      @Override
      public void failed(String disk, VarveException why) {
        record(disk, place, why);
        context
            .run()
            .failed(
                EventSubject.of(disk),
                place.toString(),
                "not %s to %s: %s"
                    .formatted(CopyKind.at(place.toString()).participle(), place, why.reason()),
                why.cure());
        context.run().finished(disk);
        listener.failed(disk, why);
      }
    };
  }

  private void record(String disk, Destination place, VarveException why) {
    try {
      copies.failed(DiskAddress.parseDisk(disk), place.toString(), why.reason(), why.code());
    } catch (VarveException e) {
      // The failure itself has been reported; only `replica list` will not show it.
      why.addSuppressed(e);
    }
  }
}
