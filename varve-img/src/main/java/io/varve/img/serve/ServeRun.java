// SPDX-License-Identifier: Apache-2.0
package io.varve.img.serve;

import io.varve.ffi.socket.ActivatedSocket;
import io.varve.img.Console;
import io.varve.img.ImgException;
import io.varve.img.open.Failures;
import io.varve.img.open.Images;
import io.varve.img.text.HelpText;
import io.varve.nbd.ClientOptions;
import io.varve.nbd.Exports;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import io.varve.nbd.NbdServer;
import io.varve.nbd.ServerOptions;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.UnixDomainSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/// One run of `qemu-nbd`.
public final class ServeRun {
  /// QEMU's numbers for "as long as it takes" are 0.
  private static final Duration FOR_EVER = Duration.ofDays(3650);

  private static final int ANY_NUMBER = 10_000;

  private final Console console;
  private final Images images;

  public ServeRun(Console console) {
    this.console = console;
    this.images = new Images(console);
  }

  /// Returns the exit code, when the last client has left or nothing was to be served.
  public int run(List<String> arguments) throws ImgException, IOException {
    ServeOptions options = ServeOptions.parse(console, images, arguments);
    switch (options.task) {
      case HELP -> console.out().print(ServeHelp.text(console.program()));
      case VERSION -> HelpText.version(console);
      case LIST -> console.out().print(list(options));
      case SERVE -> {
        if (options.activated && !Fork.isServer()) {
          ActivatedSocket.moveToStandardInput();
        }
        if (options.fork && !Fork.isServer()) {
          return Fork.start(console, options.activated);
        }
        serve(options);
      }
    }
    return 0;
  }

  private String list(ServeOptions options) throws ImgException, IOException {
    ClientOptions how = ClientOptions.readOnly();
    if (options.certificates != null) {
      how =
          how.withTls(
              images.objects().certificates(options.certificates).read(false), options.tlsHost);
    }
    return ExportList.text(NbdClient.list(new NbdAddress(address(options), "", false), how));
  }

  private SocketAddress address(ServeOptions options) {
    if (options.socket != null) {
      return UnixDomainSocketAddress.of(console.resolve(options.socket));
    }
    int port = options.port == null ? NbdAddress.PORT : options.port;
    return options.host == null
        ? new InetSocketAddress(InetAddress.getLoopbackAddress(), port)
        : new InetSocketAddress(options.host, port);
  }

  private void serve(ServeOptions options) throws ImgException, IOException {
    ServerOptions limits = limits(options);
    try (ServedImage image = ServedImage.open(images, options);
        ActivatedSocket passed = options.activated ? ActivatedSocket.ofStandardInput() : null;
        NbdServer server = start(limits, Exports.one(options.export, image.export()), passed)) {
      Thread end = new Thread(() -> end(server, passed, image, options));
      Runtime.getRuntime().addShutdownHook(end);
      if (options.pidFile != null) {
        Path file = console.resolve(options.pidFile);
        Files.writeString(file, ProcessHandle.current().pid() + "\n");
      }
      Fork.ready(console);
      waitForClients(server, options.persistent);
      endsByItself(end);
    }
    deletePidFile(options);
  }

  private static NbdServer start(
      ServerOptions limits, Exports exports, @Nullable ActivatedSocket passed) throws IOException {
    return passed == null
        ? NbdServer.start(limits, exports)
        : NbdServer.start(limits, exports, passed.channel());
  }

  private static void waitForClients(NbdServer server, boolean persistent) {
    try {
      if (persistent) {
        new CountDownLatch(1).await();
      } else {
        server.awaitLastClient();
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }

  /// Closes the image in this thread from here on, unless a signal has come before.
  private static void endsByItself(Thread hook) {
    try {
      Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException _) {
      // The hook halts the program.
      while (true) {
        LockSupport.park(hook);
      }
    }
  }

  private ServerOptions limits(ServeOptions options) throws ImgException {
    SocketAddress address = address(options);
    ServerOptions limits =
        ServerOptions.at(address)
            .withQueue(options.clients == 0 ? ANY_NUMBER : options.clients)
            .withHandshake(
                options.handshakeSeconds == 0
                    ? FOR_EVER
                    : Duration.ofSeconds(options.handshakeSeconds))
            .withNotices(console::error);
    return options.certificates == null
        ? limits
        : limits.withTls(images.objects().certificates(options.certificates).read(true));
  }

  /// A signal ends the program: everything is written, and the image closed.
  private void end(
      NbdServer server, @Nullable ActivatedSocket passed, ServedImage image, ServeOptions options) {
    try (image;
        passed;
        server) {
      deletePidFile(options);
    } catch (IOException e) {
      console.error(Failures.words(e));
      Runtime.getRuntime().halt(1);
    }
    Runtime.getRuntime().halt(0);
  }

  private void deletePidFile(ServeOptions options) {
    if (options.pidFile != null) {
      try {
        Files.deleteIfExists(console.resolve(options.pidFile));
      } catch (IOException _) {
        // It is only a note.
      }
    }
  }
}
