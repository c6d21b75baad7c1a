// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.Fix;
import io.varve.api.system.SystemRequest;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProgressListener;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.PoolSpec;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Membership;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.RecordComponent;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;

/// A host with its own home, pools and libvirt daemon.
final class Host implements AutoCloseable {
  /// Trial restores repeat the same warnings thousands of times.
  private static final ProgressListener QUIET =
      new ProgressListener() {
        @Override
        public void progress(String phase, long done, long total) {}

        @Override
        public void warning(String message) {}
      };

  final String name;
  final Path folder;
  final List<String> pools;
  final Varve varve;
  final SimulatedLibvirt.Daemon libvirt;

  /// Those of the last successful command.
  List<String> warnings = List.of();

  volatile StepHook steps = StepHook.NONE;

  private final SimulatedSsh ssh;
  private final Dispatcher dispatcher;

  /// @param folder its last name is that of the host
  Host(Path folder, InstantSource clock, Supplier<UUID> ids, SimulatedSsh ssh, String... pools)
      throws IOException {
    Path home = Files.createDirectories(folder.resolve("home"));
    this.name = folder.getFileName().toString();
    Files.writeString(home.resolve("host-name"), name);
    this.folder = folder;
    this.pools = List.of(pools);
    this.ssh = ssh;
    this.varve =
        Varve.open(
            EngineConfig.of(home, new MemoryCatalog())
                .withClock(clock)
                .withIds(ids)
                .withSteps((operation, step) -> steps.before(operation, step))
                .withProgress(QUIET));
    this.dispatcher =
        new Dispatcher(
            new Dispatcher.Environment(
                () -> varve, home, clock, ssh.environment(), Membership.NONE));
    this.libvirt = new SimulatedLibvirt.Daemon(folder.resolve("libvirt"), ids);
    for (String pool : pools) {
      varve.pools().create(PoolSpec.virtual(pool, folder.resolve(pool)));
    }
    ssh.add(name, varve);
  }

  /// Runs a command as the administrator, and waits for the other hosts to finish their part.
  <Q extends Record, R> R call(Operation<Q, R> operation, Q request) {
    return call(OpsBed.ADMIN, operation, request);
  }

  <Q extends Record, R> R call(Caller caller, Operation<Q, R> operation, Q request) {
    try {
      var response = dispatcher.client(caller).call(operation, request, Observer.NONE);
      warnings = response.warnings();
      return response.result();
    } finally {
      ssh.settle();
    }
  }

  /// Does not wait for the other hosts, so another command may be paused meanwhile.
  <Q extends Record, R> R call(Operation<Q, R> operation, Q request, Observer observer) {
    return dispatcher.client(OpsBed.ADMIN).call(operation, request, observer).result();
  }

  private static final class Kill extends Error {
    private static final long serialVersionUID = 1;
  }

  /// Aborts a command before its step with this index. Returns false if it has fewer steps.
  boolean diesAt(int index, Runnable command) {
    AtomicInteger count = new AtomicInteger();
    steps =
        (_, _) -> {
          if (count.getAndIncrement() >= index) {
            throw new Kill();
          }
        };
    try {
      command.run();
      return false;
    } catch (Kill _) {
      return true;
    } finally {
      steps = StepHook.NONE;
    }
  }

  /// The findings that make `varve status` fail.
  List<AttentionItem> problems() {
    return call(ProtectionOperations.STATUS, new SystemRequest()).attention().stream()
        .filter(AttentionItem::urgent)
        .toList();
  }

  void apply(Fix fix) {
    Map<String, Object> arguments = new HashMap<>(fix.arguments());
    // A simulated domain does not run.
    arguments.remove("start");
    apply(
        dispatcher.operations().stream()
            .filter(each -> each.id().equals(fix.operationId()))
            .findFirst()
            .orElseThrow(() -> new AssertionError("not an operation: " + fix)),
        arguments);
  }

  private <Q extends Record> void apply(Operation<Q, ?> operation, Map<String, Object> arguments) {
    for (RecordComponent field : operation.requestType().getRecordComponents()) {
      if (field.getType() == List.class) {
        arguments.computeIfPresent(
            field.getName(), (_, text) -> List.of(text.toString().split(",")));
      }
    }
    call(operation, ApiJson.mapper().convertValue(arguments, operation.requestType()));
  }

  /// Runs an action of another host, which would otherwise find this one's pool `main`.
  <T> T withHiddenPool(Supplier<T> action) {
    Path root = varve.pools().show("main").path();
    Path hidden = root.resolveSibling("hidden");
    rename(root, hidden);
    try {
      return action.get();
    } finally {
      rename(hidden, root);
    }
  }

  private static void rename(Path from, Path to) {
    try {
      Files.move(from, to);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Override
  public String toString() {
    return name;
  }

  @Override
  public void close() {
    libvirt.close();
    varve.close();
  }
}
