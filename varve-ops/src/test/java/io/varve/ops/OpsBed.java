// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.Role;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Membership;
import io.varve.ops.dispatch.Contexts;
import io.varve.ops.dispatch.Dispatcher;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.Arrays;
import java.util.Map;
import java.util.Set;

/// An engine and a dispatcher on a temporary home, for tests of handlers.
public final class OpsBed implements AutoCloseable {
  public static final Caller ADMIN = Caller.trusted("ann", Channel.COMMAND);

  private final Path folder;
  private final Varve varve;
  private final Dispatcher.Environment host;
  private final Dispatcher dispatcher;

  public OpsBed(Path folder) throws IOException {
    this(folder, InstantSource.system());
  }

  public OpsBed(Path folder, InstantSource clock) throws IOException {
    this(folder, clock, Membership.NONE);
  }

  public OpsBed(Path folder, InstantSource clock, Membership membership) throws IOException {
    this(folder, clock, membership, System.getenv());
  }

  public OpsBed(
      Path folder, InstantSource clock, Membership membership, Map<String, String> variables)
      throws IOException {
    Path home = Files.createDirectories(folder.resolve("home"));
    this.folder = folder;
    this.varve = Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)).withClock(clock));
    this.host = new Dispatcher.Environment(() -> varve, home, clock, variables, membership);
    this.dispatcher = new Dispatcher(host);
  }

  /// A caller with a token.
  public static Caller token(Role role, String... pools) {
    return new Caller("bot", role, Set.of(pools), Channel.NETWORK);
  }

  public Varve varve() {
    return varve;
  }

  public OperationContext context(Observer observer) {
    return Contexts.of(host, ADMIN, observer);
  }

  public OperationContext contextOf(Caller caller) {
    return Contexts.of(host, caller, Observer.NONE);
  }

  public Dispatcher dispatcher() {
    return dispatcher;
  }

  /// Creates a virtual pool with empty disks of 8 MiB.
  public void pool(String name, String... disks) {
    varve.pools().create(PoolSpec.virtual(name, folder.resolve(name)));
    for (String disk : disks) {
      varve.disks().create(name, disk, DiskSpec.of(8 << 20));
    }
  }

  public <Q extends Record, R> R call(Operation<Q, R> operation, Q request) {
    return call(ADMIN, operation, request);
  }

  public <Q extends Record, R> R call(Caller caller, Operation<Q, R> operation, Q request) {
    return dispatcher.client(caller).call(operation, request, Observer.NONE).result();
  }

  /// Writes bytes that are not zero.
  public void write(String disk, long offset, int length) {
    byte[] bytes = new byte[length];
    Arrays.fill(bytes, (byte) 7);
    varve
        .data()
        .write(DiskAddress.parseDisk(disk), offset, new ByteArrayInputStream(bytes), length);
  }

  /// The code of the problem with which a call must fail.
  public static String refusal(Runnable call) {
    try {
      call.run();
    } catch (ApiException e) {
      return e.problem().code();
    }
    throw new AssertionError("the call was not refused");
  }

  @Override
  public void close() {
    varve.close();
  }
}
