// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.Problem;
import io.varve.api.audit.AuditRecord;
import io.varve.api.run.Run;
import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.StorageDriver;
import io.varve.ops.audit.AuditLog;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.protection.ProtectionHandlers;
import io.varve.ops.protection.SettingsCapture;
import io.varve.ops.run.RunRecorder;
import io.varve.ops.sharing.Router;
import io.varve.ops.vm.StorageDrivers;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The state of one request: its engine view, its warnings and the pools that it affects.
final class RequestContext implements OperationContext, ProgressListener {
  /// Bounds a response in which every disk has the same kind of warning.
  private static final int MAX_WARNINGS = 256;

  private final Dispatcher.Environment host;
  private final AuditLog audit;
  private final Caller caller;
  private final Observer observer;
  private final ProgressListener progress;

  /// Shared with the contexts from [#reportingTo]. Its monitor also guards `pools`.
  private final Set<String> warnings;

  private final Set<String> pools;
  private final Map<Set<String>, Varve> restricted = new HashMap<>();
  private @Nullable Varve view;
  private Runnable onOpen = () -> {};
  private final RunRecorder run;

  RequestContext(Dispatcher.Environment host, AuditLog audit, Caller caller, Observer observer) {
    this.host = host;
    this.audit = audit;
    this.caller = caller;
    this.observer = observer;
    this.progress = observer::progress;
    this.warnings = new LinkedHashSet<>();
    this.pools = new TreeSet<>();
    this.run = new RunRecorder(this);
  }

  private RequestContext(RequestContext request, ProgressListener progress) {
    this.host = request.host;
    this.audit = request.audit;
    this.caller = request.caller;
    this.observer = request.observer;
    this.progress = progress;
    this.warnings = request.warnings;
    this.pools = request.pools;
    this.run = request.run;
  }

  @Override
  public OperationContext reportingTo(ProgressListener listener) {
    return new RequestContext(this, listener);
  }

  /// Sets what runs when the request first uses the engine.
  synchronized void onOpen(Runnable action) {
    onOpen = action;
  }

  @Override
  public Caller caller() {
    return caller;
  }

  @Override
  public synchronized Varve varve() {
    if (view == null) {
      view = Internals.of(host.engine().get()).forCommand(this, caller.pools());
      Cluster cluster = cluster().orElse(null);
      if (cluster != null) {
        Router.connect(view, cluster);
      }
      onOpen.run();
    }
    return view;
  }

  @Override
  public synchronized Varve varve(Set<String> only) {
    return only.isEmpty()
        ? varve()
        : restricted.computeIfAbsent(
            Set.copyOf(only), _ -> Internals.of(varve()).forCommand(this, only));
  }

  @Override
  public InputStream input(String cure) {
    InputStream input = observer.input();
    if (input == null) {
      throw ApiException.usage("a server cannot read the client's standard input", cure);
    }
    return input;
  }

  @Override
  public Path home() {
    return host.home();
  }

  @Override
  public Optional<Cluster> cluster() {
    return host.membership().cluster();
  }

  @Override
  public InstantSource clock() {
    return host.clock();
  }

  @Override
  public Map<String, String> environment() {
    return host.variables();
  }

  @Override
  public void progress(String phase, long doneBytes, long totalBytes) {
    run.progress(phase, doneBytes, totalBytes);
    progress.progress(phase, doneBytes, totalBytes);
  }

  @Override
  public RunRecorder run() {
    return run;
  }

  @Override
  public void warning(String message) {
    warn(message);
  }

  @Override
  public void warn(String message) {
    run.warn(message);
    synchronized (warnings) {
      if (warnings.size() > MAX_WARNINGS) {
        return;
      }
      String text = warnings.size() < MAX_WARNINGS ? message : "further warnings are not shown";
      if (warnings.add(text)) {
        observer.warning(text);
      }
    }
  }

  @Override
  public @Nullable String hostSettings(VmView vm, String to, boolean followed) {
    return new SettingsCapture(this).of(vm, to, followed);
  }

  @Override
  public StorageDriver storage(String vm) {
    return StorageDrivers.of(vm, this);
  }

  @Override
  public void replanProtection(String vm) throws IOException {
    ProtectionHandlers.replan(vm, this);
  }

  @Override
  public void event(Record event) {
    observer.event(event);
  }

  @Override
  public List<String> warnings() {
    synchronized (warnings) {
      return List.copyOf(warnings);
    }
  }

  @Override
  public void concerns(String pool) {
    synchronized (warnings) {
      pools.add(pool);
    }
  }

  List<String> pools() {
    synchronized (warnings) {
      return List.copyOf(pools);
    }
  }

  @Override
  public void auditScheduled(
      String schedule,
      String action,
      String subject,
      List<String> affected,
      @Nullable Problem problem) {
    write(
        new AuditRecord(
            0,
            clock().instant(),
            UUID.randomUUID().toString(),
            schedule,
            Channel.SCHEDULE,
            action,
            subject,
            affected,
            AuditRecord.Outcome.of(problem),
            null,
            problem,
            List.of()),
        null);
  }

  /// A failure is only a warning: a delete must work when the home's file system is full.
  boolean write(AuditRecord record, @Nullable Run finished) {
    // A cancelled request is recorded too, and an interrupt would close the file.
    boolean interrupted = Thread.interrupted();
    try {
      audit.append(record, finished);
      return true;
    } catch (IOException e) {
      warn("the audit log cannot be written: " + Problems.of(e).detail());
      return false;
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }
}
