// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.backup.ChunkCache;
import io.varve.backup.DirectRead;
import io.varve.backup.TrackingException;
import io.varve.engine.AlreadyExistsException;
import io.varve.engine.CancelledException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.LiveState;
import io.varve.engine.view.DirectVms;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.vm.ScratchLimitException;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmStartedException;
import io.varve.ops.OperationContext;
import io.varve.ops.RunLog;
import io.varve.ops.repository.RepositoryArchive;
import io.varve.ops.repository.RepositoryTarget;
import java.io.Closeable;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// One direct backup of a VM to several repositories (ADR 77). It reads until each has a backup of
/// one instant, or has failed. For one thread.
public final class DirectBackup {

  /// How often a start of the VM may end a read.
  private static final int STARTS = 2;

  /// @param automatic no user has chosen the name, so it may get a number. The guest is then
  ///   quiesced only if it has an agent, and backed up even if that fails
  /// @param followed the destinations are part of the VM's protection
  public record Request(
      String vm,
      String name,
      boolean automatic,
      SnapshotRemark remark,
      VmSnapshotSpec spec,
      boolean takeOver,
      boolean followed) {

    /// With the quiescing of the VM's schedule.
    static Request automatic(
        OperationContext context, String vm, String name, boolean takeOver, boolean followed) {
      VmSnapshotSpec spec =
          context
              .internals()
              .vmSchedules()
              .ofVm(vm)
              .filter(Schedule::quiesce)
              .map(schedule -> new VmSnapshotSpec(true, false, schedule.freezeTimeout()))
              .orElse(VmSnapshotSpec.PLAIN);
      return new Request(vm, name, true, SnapshotRemark.NONE, spec, takeOver, followed);
    }
  }

  /// @param notes a sentence each
  /// @param notQuiesced why the guest's agent has failed; null if it has not
  /// @param incomplete see [DirectVms.Capture#incomplete]
  public record Result(
      String name,
      Consistency reached,
      long readBytes,
      Map<Destination, BackupTarget.Stored> stored,
      Map<Destination, VarveException> failures,
      List<String> notes,
      @Nullable VarveException notQuiesced,
      @Nullable VarveException incomplete) {}

  /// A disk that another host can write to differs from its last complete read.
  private static final class UnconfirmedException extends VmException {
    private static final long serialVersionUID = 1L;

    UnconfirmedException(String vm) {
      super(
          "the disks of VM '%s' changed while they were read, although it is off here"
              .formatted(vm),
          "If it runs on another host, protect it there, and end its protection here: varve vm protect %s --off"
              .formatted(vm));
    }
  }

  private final OperationContext context;
  private final DirectVms engine;
  private final Request request;
  private final DirectVms.Session session;
  private final SequencedMap<Destination, RepositoryTarget> pending = new LinkedHashMap<>();
  private final Map<Destination, @Nullable String> settings = new HashMap<>();
  private final Map<Destination, BackupTarget.Stored> stored = new LinkedHashMap<>();
  private final Map<Destination, VarveException> failures = new LinkedHashMap<>();
  private final Set<String> notes = new LinkedHashSet<>();
  private String name;
  private VmSnapshotSpec spec;
  private Consistency reached = Consistency.CRASH;
  private @Nullable VarveException notQuiesced;
  private @Nullable VarveException incomplete;
  private long readBytes;

  /// The first reason for which everything was read.
  private @Nullable String fullRead;

  /// What the first of [#pending] lacked when the last reading began; -1 if that is unknown.
  private long remaining = -1;

  private DirectBackup(OperationContext context, Request request, DirectVms.Session session) {
    this.context = context;
    this.engine = context.internals().directVms();
    this.request = request;
    this.session = session;
    this.name = request.name;
    this.spec = request.spec;
  }

  /// Throws only if it is cancelled, or if no destination was tried.
  ///
  /// @param targets in the order in which they are written
  public static Result run(
      OperationContext context,
      Request request,
      SequencedMap<Destination, RepositoryTarget> targets) {
    DirectVms engine = context.internals().directVms();
    try (RunLog.Work _ = context.run().work(EventSubject.vm(request.vm));
        DirectVms.Session session = engine.open(request.vm)) {
      Result result = new DirectBackup(context, request, session).run(targets);
      report(context, request.vm, result);
      return result;
    } catch (IOException e) {
      throw engine.explain(e);
    }
  }

  private static void report(OperationContext context, String vm, Result result) {
    RunLog run = context.run();
    EventSubject subject = EventSubject.vm(vm);
    run.read(result.readBytes);
    if (!result.stored.isEmpty()) {
      run.taken(subject, result.name, result.reached);
    }
    // The VM may have other disks now.
    run.refreshVms();
    for (String disk :
        context
            .internals()
            .vmDirectory()
            .find(vm)
            .map(VmDirectory.Listing::disks)
            .orElse(List.of())) {
      result.stored.forEach((to, stored) ->
          run.stored(
              disk,
              to.toString(),
              result.name,
              stored.bytes().getOrDefault(DiskAddress.parseDisk(disk).disk(), 0L)));
    }
    result.notes.forEach(text -> run.note(subject, text));
    result.failures.forEach((to, why) ->
        run.failed(
            subject,
            to.toString(),
            "not backed up to %s: %s".formatted(to, why.reason()),
            why.cure()));
  }

  private Result run(SequencedMap<Destination, RepositoryTarget> targets) throws IOException {
    prepare(targets);
    notes.addAll(session.notes());
    spec =
        session.resolveQuiescing(
            spec,
            why ->
                notQuiesced =
                    new RefusedException(ProblemCode.VM_REFUSED, why, "Check the guest agent."));
    if (request.automatic && spec.quiesce() && !(session.isRunning() && session.hasAgent())) {
      spec = VmSnapshotSpec.PLAIN;
      if (session.isRunning()) {
        notes.add(DirectVms.NO_AGENT);
      }
    }
    try {
      readUntilDone();
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      pending.keySet().forEach(to -> failures.put(to, explain(e)));
    }
    if (fullRead != null) {
      notes.add(VmBackup.Reading.fullReadNote(fullRead));
    }
    return new Result(
        name, reached, readBytes, stored, failures, List.copyOf(notes), notQuiesced, incomplete);
  }

  private VarveException explain(Exception failure) {
    return failure instanceof IOException io ? engine.explain(io) : (VarveException) failure;
  }

  private void prepare(SequencedMap<Destination, RepositoryTarget> targets) {
    Set<String> taken = new HashSet<>();
    VmView view = context.varve().vms().show(request.vm);
    targets.forEach((to, target) -> {
      try {
        taken.addAll(
            target.prepare(request.vm, session.id(), session.generations(), request.takeOver));
        settings.put(to, context.hostSettings(view, to.toString(), request.followed));
        pending.put(to, target);
      } catch (CancelledException e) {
        throw e;
      } catch (IOException | VarveException e) {
        failures.put(to, explain(e));
      }
    });
    engine.leftovers(request.vm).snapshots().forEach(each -> taken.add(each.name()));
    if (!request.automatic && taken.contains(name)) {
      throw new AlreadyExistsException(
          ProblemCode.SNAPSHOT_EXISTS,
          "VM '%s' already has a backup or snapshot '%s'".formatted(request.vm, name),
          "Choose another name.");
    }
    name = RepositoryArchive.freeName(name, taken);
    for (Destination to : pending.keySet()) {
      // The status reports a first backup that was killed, and prunes wait for it.
      if (engine.last(request.vm, to.toString()).isEmpty()) {
        recordFailure(context, request.vm, to, "the first backup has not finished", null);
      }
    }
  }

  /// Does nothing unless the VM is, or was, backed up there.
  static void recordFailure(
      OperationContext context, String vm, Destination to, String why, @Nullable ProblemCode code) {
    for (String disk :
        context
            .internals()
            .vmDirectory()
            .find(vm)
            .map(VmDirectory.Listing::disks)
            .orElse(List.of())) {
      context.varve().copies().failed(DiskAddress.parseDisk(disk), to.toString(), why, code);
    }
  }

  private void readUntilDone() throws IOException {
    int starts = 0;
    boolean repeated = false;
    boolean distrusted = false;
    Map<Destination, Long> lacked = new HashMap<>();
    while (!pending.isEmpty()) {
      ChunkCache cache = ChunkCache.load(context.home(), session.id(), this::noteFullRead);
      try {
        read(cache);
      } catch (VmStartedException e) {
        if (++starts > STARTS) {
          throw e;
        }
        repeated = false;
        session.awaitStart();
      } catch (UnconfirmedException e) {
        if (repeated) {
          throw e;
        }
        repeated = true;
      } catch (ScratchLimitException e) {
        if (pending.isEmpty() || remaining < 0) {
          throw e;
        }
        Destination to = pending.firstEntry().getKey();
        if (remaining < lacked.getOrDefault(to, Long.MAX_VALUE)) {
          lacked.put(to, remaining);
          notes.add(
              "The read continued from a later instant, because the scratch file had reached its"
                  + " limit.");
        } else {
          // A faster destination may still keep up.
          pending.remove(to);
          failures.put(to, tooSlow(to, e));
        }
      } catch (TrackingException e) {
        distrust(cache, e);
        if (distrusted) {
          throw new VmException(
              "the disks of VM '%s' gave different data for one instant".formatted(request.vm),
              "Check their storage.",
              e);
        }
        distrusted = true;
      }
    }
  }

  private VarveException tooSlow(Destination to, IOException limit) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "the guest writes faster than %s receives its data: %s".formatted(to, limit.getMessage()),
        "Free some space for the scratch file, raise the rate of the repository or the pool, or"
            + " choose a quieter time with --at. The next backup continues from what is stored.",
        limit);
  }

  /// The loss is recorded before the evidence is deleted.
  private void distrust(ChunkCache cache, TrackingException cause) throws IOException {
    List<String> doubted =
        Stream.concat(
                cache.unchecked().stream(), stored.isEmpty() ? Stream.empty() : Stream.of(name))
            .distinct()
            .map(each -> "@" + each)
            .toList();
    engine.recordLoss(
        request.vm,
        "VM '%s': %s, so %s"
            .formatted(
                request.vm,
                cause.getMessage(),
                doubted.isEmpty()
                    ? "it was read in full; no earlier backup is in doubt"
                    : "these backups may have outdated blocks: " + String.join(", ", doubted)));
    ChunkCache.delete(context.home(), session.id());
    noteFullRead(String.valueOf(cause.getMessage()));
  }

  private DirectVms.Capture capture(@Nullable String since) throws IOException {
    try {
      return session.capture(name, request.automatic, request.remark.text(), spec, since);
    } catch (VmStartedException | ScratchLimitException e) {
      throw e;
    } catch (VmException e) {
      if (!spec.quiesce() || (request.spec.quiesce() && !request.automatic)) {
        throw e;
      }
      // A crash-consistent backup is better than none.
      notQuiesced = engine.explain(e);
      spec = VmSnapshotSpec.PLAIN;
      return capture(since);
    }
  }

  /// Opens one reading, and writes it to all destinations that are left.
  private void read(ChunkCache cache) throws IOException {
    remaining = -1;
    DirectVms.Capture capture = capture(cache.token());
    Job job = new Job(capture.reading());
    DirectRead read =
        new DirectRead(capture.state(), cache, capture.reading().token(), job::verify);
    try (job;
        Closeable _ = () -> read.toCache().store(context.home(), session.id())) {
      reached = capture.reading().consistency();
      incomplete = capture.incomplete();
      if (spec.quiesce() && reached == Consistency.CRASH) {
        notQuiesced =
            new RefusedException(
                ProblemCode.VM_REFUSED,
                "its file systems were not frozen",
                "Check the guest agent.");
      }
      explainFullRead(capture.reading(), cache, read);
      while (!pending.isEmpty()) {
        write(capture.state(), read, job);
      }
    } finally {
      readBytes += read.readBytes();
    }
  }

  /// A first backup needs no explanation, unless the later ones will be full reads too.
  private void explainFullRead(VmBackup.Reading reading, ChunkCache cache, DirectRead read)
      throws IOException {
    boolean first =
        pending.keySet().stream().allMatch(to -> engine.last(request.vm, to.toString()).isEmpty());
    notes.addAll(reading.notes());
    String why = reading.fullRead();
    if (why == null && reading.token() != null && !read.isUnchanged() && session.isOff()) {
      why = "the VM is off, and its images are not known to be unchanged";
    }
    if (why != null && !(first && cache.disks().isEmpty() && reading.token() != null)) {
      noteFullRead(why);
    }
  }

  private void noteFullRead(String why) {
    fullRead = Objects.requireNonNullElse(fullRead, why);
  }

  private void write(LiveState state, DirectRead read, Job job) throws IOException {
    Destination to = pending.firstEntry().getKey();
    try {
      BackupTarget.Stored result =
          pending
              .firstEntry()
              .getValue()
              .store(read.source(request.takeOver, settings.get(to), request.remark.expires()));
      engine.stored(state, to.toString(), result.generation());
      stored.put(to, result);
      notes.addAll(result.notes());
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException | TrackingException e) {
      remaining = read.remainingBytes();
      // It names the cause of a lost connection, and of data that is not of the instant.
      job.requireValid();
      if (e instanceof TrackingException && job.reading.mayChange()) {
        throw new UnconfirmedException(request.vm);
      }
      if (e instanceof TrackingException || e instanceof VmException) {
        throw e;
      }
      failures.put(to, explain(e));
    }
    pending.remove(to);
  }

  /// A reading that ends as soon as the last destination has its data.
  private final class Job implements Closeable {
    private final VmBackup.Reading reading;
    private boolean closed;

    Job(VmBackup.Reading reading) {
      this.reading = reading;
    }

    void requireValid() throws IOException {
      if (!closed) {
        reading.verify();
      }
    }

    /// If another host could write to a disk, only a read that finds nothing changed since the last
    /// complete one proves an instant.
    void verify(DirectRead read) throws IOException {
      requireValid();
      if (reading.mayChange() && !read.equalsEarlier()) {
        throw new UnconfirmedException(request.vm);
      }
      if (pending.size() == 1) {
        close();
      }
    }

    @Override
    public void close() throws IOException {
      if (!closed) {
        closed = true;
        reading.close();
      }
    }
  }
}
