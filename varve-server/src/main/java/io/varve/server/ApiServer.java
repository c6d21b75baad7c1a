// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.api.openapi.OpenApiOperations;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.view.Internals;
import io.varve.ops.cluster.Membership;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.io.HomePermissions;
import io.varve.ops.openapi.OpenApiDocument;
import io.varve.ops.sharing.CommandRelay;
import io.varve.server.api.Api;
import io.varve.server.api.WriterHandlers;
import io.varve.server.auth.Authenticator;
import io.varve.server.auth.TokenAuthenticator;
import io.varve.server.client.ServeLink;
import io.varve.server.cluster.ServerMembership;
import io.varve.server.cluster.SharingService;
import io.varve.server.console.ConsoleService;
import io.varve.server.disk.DiskService;
import io.varve.server.http.HttpHandler;
import io.varve.server.http.HttpLimits;
import io.varve.server.http.HttpListener;
import io.varve.server.http.ListeningSocket;
import io.varve.server.metrics.MetricsPage;
import io.varve.server.migration.MigrationService;
import io.varve.server.request.TrackedRequests;
import io.varve.server.runtime.PeriodicTasks;
import io.varve.server.runtime.ServerLog;
import io.varve.server.takeover.TakeoverService;
import io.varve.server.tls.SelfSignedCertificate;
import io.varve.server.tls.ServerCertificate;
import java.io.Closeable;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// The API of a server: its sockets, its dispatcher, and a listener for each socket.
final class ApiServer implements Closeable {
  private static final Duration EXPIRY_WARNING = Duration.ofDays(30);

  private final ServeOptions options;
  private final InstantSource clock;
  private final ServerLog log;
  private final PeriodicTasks tasks;
  private final @Nullable ListeningSocket network;
  private final List<HttpListener> listeners = new ArrayList<>();
  private final ServerMembership membership;
  private @Nullable ListeningSocket local;
  private @Nullable TrackedRequests tracked;
  private @Nullable ConsoleService console;
  private @Nullable LiveRestores restores;
  private @Nullable TakeoverService takeover;
  private @Nullable URI url;

  private ApiServer(ServeOptions options, PeriodicTasks tasks, @Nullable ListeningSocket network) {
    this.options = options;
    this.clock = options.clock();
    this.network = network;
    this.log = options.leveledLog();
    this.tasks = tasks;
    this.membership = new ServerMembership(options.home(), clock, tasks, log);
    membership.announceStartup();
  }

  /// Binds the network socket, which is quick. Call it before any disk is served; clients wait
  /// until [#start]. The caller holds the lock of the socket directory.
  static ApiServer bind(ServeOptions options, PeriodicTasks tasks) throws IOException {
    Files.deleteIfExists(options.folder().resolve(ServeLink.SOCKET));
    HttpsOptions https = options.https();
    if (https == null) {
      return new ApiServer(options, tasks, null);
    }
    try {
      return new ApiServer(options, tasks, ListeningSocket.tcp(https.address()));
    } catch (IOException e) {
      throw new RefusedException(
          ProblemCode.IO_ERROR,
          "cannot listen on %s:%d: %s"
              .formatted(
                  https.address().getHostString(), https.address().getPort(), e.getMessage()),
          "Give --https an address of this host and a free port.");
    }
  }

  /// Starts to answer. Call it after the disk sockets are open, so that guests do not wait for it.
  void start(Varve varve, DiskService disks) throws IOException {
    // Scripts take this file as the sign that disks can be opened.
    ListeningSocket unix = ListeningSocket.unix(options.folder().resolve(ServeLink.SOCKET));
    local = unix;
    HomePermissions.restrict(options.home(), log::warning);
    Dispatcher dispatcher =
        new Dispatcher(
            new Dispatcher.Environment(
                () -> varve, options.home(), clock, options.environment(), membership));
    TrackedRequests requests = new TrackedRequests(dispatcher, options.home(), clock, log);
    tracked = requests;
    WriterHandlers.register(dispatcher.handlers(), disks.writer());
    requests.register(dispatcher.handlers());
    MigrationService.register(
        varve, disks, dispatcher, options.folder(), options.environment(), tasks, log);
    CommandRelay.register(dispatcher.handlers(), dispatcher::operations);
    takeover = TakeoverService.register(varve, dispatcher, options.environment(), tasks, log);
    membership.register(dispatcher.handlers());
    dispatcher
        .membership()
        .whileMember(cluster -> SharingService.start(cluster, varve, tasks.group()));
    // Built on first use, and shared by all responses because it is large.
    AtomicReference<@Nullable Object> document = new AtomicReference<>();
    dispatcher
        .handlers()
        .add(
            OpenApiOperations.SHOW,
            (_, _) ->
                Objects.requireNonNull(
                    document.updateAndGet(built ->
                        built != null ? built : OpenApiDocument.of(dispatcher.operations()))));
    MetricsPage metrics = new MetricsPage(dispatcher, disks, Internals.of(varve).diskHost(), tasks);
    Function<Authenticator, HttpHandler> api = each -> new Api(each, dispatcher, requests, metrics);
    ConsoleService page =
        new ConsoleService(
            api,
            new TokenAuthenticator(options.home(), membership::refreshTokens, clock, log),
            clock);
    console = page;
    page.register(dispatcher.handlers());
    membership.start(api);
    listeners.add(
        HttpListener.start(unix, null, HttpLimits.DEFAULT, api.apply(Authenticator.unixSocket())));
    restores = new LiveRestores(varve, dispatcher, tasks.group(), log);
    restores.start();
    HttpsOptions https = options.https();
    if (https != null && network != null) {
      listen(https, network, page);
    }
  }

  private void listen(HttpsOptions https, ListeningSocket socket, ConsoleService page)
      throws IOException {
    Path given = https.certificate();
    ServerCertificate certificate =
        given == null
            ? SelfSignedCertificate.in(
                options.home().resolve("tls"), https.address(), clock.instant())
            : ServerCertificate.read(given, Objects.requireNonNullElse(https.key(), given));
    HttpHandler api = page.overHttps(socket.port(), certificate.hostNames());
    listeners.add(HttpListener.start(socket, certificate.context(), HttpLimits.DEFAULT, api));
    String host = https.address().getHostString();
    String authority = (host.contains(":") ? "[" + host + "]" : host) + ":" + socket.port();
    url = URI.create("https://" + authority);
    log.info("listening on " + url);
    log.info("certificate: " + certificate.file());
    log.info("SHA-256 fingerprint: " + certificate.fingerprint());
    // Not a reason to refuse: guests need the server, and pinned clients ignore the date.
    if (certificate.expires().isBefore(clock.instant().plus(EXPIRY_WARNING))) {
      log.warning("the certificate is valid only until " + certificate.expires());
    }
  }

  /// Call it before the disks are flushed, because a slow stop may end with a kill.
  void announceStop() {
    if (takeover != null) {
      takeover.disarm();
    }
  }

  Membership membership() {
    return membership;
  }

  /// The address on the network; null without `--https`.
  @Nullable URI url() {
    return url;
  }

  @Override
  public void close() throws IOException {
    try (ListeningSocket _ = local;
        network;
        membership) {
      if (restores != null) {
        restores.close();
      }
      if (tracked != null) {
        tracked.close();
      }
      if (console != null) {
        console.close();
      }
      for (HttpListener listener : listeners) {
        listener.close();
      }
    }
  }
}
