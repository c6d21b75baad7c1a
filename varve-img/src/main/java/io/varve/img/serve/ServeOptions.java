// SPDX-License-Identifier: Apache-2.0
package io.varve.img.serve;

import io.varve.img.Console;
import io.varve.img.ImgException;
import io.varve.img.args.GetOpt;
import io.varve.img.args.LongOption;
import io.varve.img.args.Sizes;
import io.varve.img.open.Images;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The command line of `qemu-nbd`. What it cannot do is refused by name.
final class ServeOptions {
  private static final String SHORT = "hVb:o:p:rsnc:dvk:e:f:tl:x:T:D:AB:L";
  private static final int OBJECT = 256;
  private static final int IMAGE_OPTS = 257;
  private static final int CACHE = 258;
  private static final int AIO = 259;
  private static final int DISCARD = 260;
  private static final int DETECT_ZEROES = 261;
  private static final int TLS_CREDS = 262;
  private static final int TLS_HOST = 263;
  private static final int TLS_AUTHZ = 264;
  private static final int FORK = 265;
  private static final int PID_FILE = 266;
  private static final int SELINUX = 267;
  private static final int HANDSHAKE = 268;
  private static final int MOST_CLIENTS = 10_000;
  private static final int LONGEST_HANDSHAKE = 1 << 20;

  /// What to do after the command line.
  enum Task {
    SERVE,
    LIST,
    HELP,
    VERSION
  }

  Task task = Task.SERVE;
  @Nullable String image;
  @Nullable String format;
  boolean imageOpts;
  boolean readOnly;
  boolean snapshot;
  boolean unmap = true;
  String cache = "writeback";
  boolean writeThrough;
  long offset;
  @Nullable String load;
  String export = "";
  String description = "";
  boolean depth;
  final List<String> bitmaps = new ArrayList<>();
  @Nullable String socket;
  @Nullable String host;
  @Nullable Integer port;
  int clients = 1;
  boolean persistent;
  int handshakeSeconds = 10;
  @Nullable String certificates;
  @Nullable String tlsHost;
  boolean fork;
  boolean activated;
  @Nullable String pidFile;

  private ServeOptions() {}

  static ServeOptions parse(Console console, Images images, List<String> arguments)
      throws ImgException, IOException {
    GetOpt line =
        new GetOpt(console, arguments, SHORT, longOptions()).withLibcErrors(console.program());
    ServeOptions options = new ServeOptions();
    for (int c = line.next(); c != GetOpt.END; c = line.next()) {
      if (c == GetOpt.BAD) {
        throw new ImgException("Try `" + console.program() + " --help' for more information.");
      }
      options.take(c, line, images);
      if (options.task == Task.HELP || options.task == Task.VERSION) {
        return options;
      }
    }
    options.finish(line.operands());
    return options;
  }

  private static LongOption[] longOptions() {
    return new LongOption[] {
      LongOption.flag("help", 'h'),
      LongOption.flag("version", 'V'),
      LongOption.value("bind", 'b'),
      LongOption.value("port", 'p'),
      LongOption.value("socket", 'k'),
      LongOption.value("offset", 'o'),
      LongOption.flag("read-only", 'r'),
      LongOption.flag("allocation-depth", 'A'),
      LongOption.value("bitmap", 'B'),
      LongOption.value("connect", 'c'),
      LongOption.flag("disconnect", 'd'),
      LongOption.flag("list", 'L'),
      LongOption.flag("snapshot", 's'),
      LongOption.value("load-snapshot", 'l'),
      LongOption.flag("nocache", 'n'),
      LongOption.value("cache", CACHE),
      LongOption.value("aio", AIO),
      LongOption.value("discard", DISCARD),
      LongOption.value("detect-zeroes", DETECT_ZEROES),
      LongOption.value("shared", 'e'),
      LongOption.value("format", 'f'),
      LongOption.flag("persistent", 't'),
      LongOption.flag("verbose", 'v'),
      LongOption.value("object", OBJECT),
      LongOption.value("export-name", 'x'),
      LongOption.value("description", 'D'),
      LongOption.value("tls-creds", TLS_CREDS),
      LongOption.value("tls-hostname", TLS_HOST),
      LongOption.value("tls-authz", TLS_AUTHZ),
      LongOption.flag("image-opts", IMAGE_OPTS),
      LongOption.value("trace", 'T'),
      LongOption.flag("fork", FORK),
      LongOption.value("pid-file", PID_FILE),
      LongOption.value("selinux-label", SELINUX),
      LongOption.value("handshake-limit", HANDSHAKE)
    };
  }

  private void take(int option, GetOpt line, Images images) throws ImgException, IOException {
    switch (option) {
      case 'h' -> task = Task.HELP;
      case 'V' -> task = Task.VERSION;
      case 'L' -> task = Task.LIST;
      case 'f' -> format = line.argument();
      case 'r' -> readOnly = true;
      case 's' -> snapshot = true;
      case 'l' -> load = line.argument();
      case 'n' -> takeCache("none");
      case 'x' -> export = line.argument();
      case 'D' -> description = line.argument();
      case 'A' -> depth = true;
      case 'B' -> bitmaps.add(line.argument());
      case 't' -> persistent = true;
      case 'v', 'T' -> {}
      case OBJECT -> images.objects().add(line.argument());
      case IMAGE_OPTS -> imageOpts = true;
      case 'o' -> offset = offset(line.argument());
      case CACHE -> takeCache(line.argument());
      case DISCARD -> unmap = discard(line.argument());
      case FORK -> fork = true;
      case PID_FILE -> pidFile = line.argument();
      default -> takeConnection(option, line);
    }
  }

  private void takeConnection(int option, GetOpt line) throws ImgException {
    switch (option) {
      case 'k' -> socket = line.argument();
      case 'b' -> host = line.argument();
      case 'p' -> port = number(line.argument(), 1, 65535, "port number");
      case 'e' -> clients = number(line.argument(), 0, MOST_CLIENTS, "shared device number");
      case HANDSHAKE ->
          handshakeSeconds = number(line.argument(), 0, LONGEST_HANDSHAKE, "handshake limit");
      case TLS_CREDS -> certificates = line.argument();
      case TLS_HOST -> tlsHost = line.argument();
      default -> refuse(option, line);
    }
  }

  private static void refuse(int option, GetOpt line) throws ImgException {
    switch (option) {
      case AIO -> {
        if (!List.of("threads", "native", "io_uring").contains(line.argument())) {
          throw new ImgException("invalid aio mode '" + line.argument() + "'");
        }
      }
      case DETECT_ZEROES -> {
        if (!line.argument().equals("off")) {
          throw new ImgException("'--detect-zeroes=" + line.argument() + "' is not supported");
        }
      }
      case 'c', 'd' ->
          throw new ImgException(
              "The kernel's NBD device is not supported: offer the image with '-k SOCKET', and let"
                  + " nbd-client connect the device");
      case TLS_AUTHZ ->
          throw new ImgException(
              "'--tls-authz' is not supported: each client with a certificate gets in");
      default -> throw new ImgException("'--selinux-label' is not supported");
    }
  }

  private void takeCache(String mode) throws ImgException {
    cache =
        switch (mode) {
          case "none", "off", "writeback", "unsafe" -> mode;
          case "writethrough" -> "writeback";
          case "directsync" -> "none";
          default -> throw new ImgException("Invalid cache mode `" + mode + "'");
        };
    writeThrough = mode.equals("writethrough") || mode.equals("directsync");
  }

  private static long offset(String text) throws ImgException {
    long offset = Sizes.parse(text);
    if (offset < 0) {
      throw new ImgException("Invalid offset '" + text + "'");
    }
    return offset;
  }

  private static boolean discard(String mode) throws ImgException {
    return switch (mode) {
      case "ignore", "off" -> false;
      case "unmap", "on" -> true;
      default -> throw new ImgException("Invalid discard mode `" + mode + "'");
    };
  }

  private static int number(String text, int least, int most, String what) throws ImgException {
    try {
      int number = Integer.parseInt(text);
      if (number >= least && number <= most) {
        return number;
      }
    } catch (NumberFormatException _) {
      // The same words.
    }
    throw new ImgException("Invalid " + what + " '" + text + "'");
  }

  /// The number of sockets that a service manager has passed to this process.
  private static long passedSockets() {
    String count = System.getenv("LISTEN_FDS");
    boolean own = String.valueOf(ProcessHandle.current().pid()).equals(System.getenv("LISTEN_PID"));
    return own && count != null && count.matches("[0-9]{1,9}") ? Long.parseLong(count) : 0;
  }

  private void takeActivation() throws ImgException {
    long sockets = passedSockets();
    activated = sockets > 0 || Fork.hasInheritedSocket();
    if (!activated) {
      return;
    }
    String conflict =
        socket != null
            ? "Unix socket"
            : host != null ? "The interface" : port != null ? "TCP port number" : null;
    if (conflict != null) {
      throw new ImgException(conflict + " can't be set when using socket activation");
    }
    if (task == Task.LIST) {
      throw new ImgException("List mode is incompatible with socket activation");
    }
    if (sockets > 1) {
      throw new ImgException("qemu-nbd does not support socket activation with LISTEN_FDS > 1");
    }
  }

  private void finish(List<String> operands) throws ImgException {
    takeActivation();
    if (socket != null && (host != null || port != null)) {
      throw new ImgException("Unix socket can't be used with a port or an address");
    }
    if (task == Task.LIST) {
      if (!operands.isEmpty()) {
        throw new ImgException("List mode is incompatible with a file name");
      }
      return;
    }
    if (operands.size() != 1) {
      throw new ImgException("Invalid number of arguments")
          .withHint("Try `qemu-nbd --help' for more information.");
    }
    if (imageOpts && format != null) {
      throw new ImgException("--image-opts and -f are mutually exclusive");
    }
    if (load != null && snapshot) {
      throw new ImgException("'-s' and '-l' are mutually exclusive");
    }
    image = operands.getFirst();
  }
}
