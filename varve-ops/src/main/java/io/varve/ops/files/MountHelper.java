// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.ops.io.Tool;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// A connection to an instance of `varve-mount@.service`, which mounts for a process that may not.
/// The mounts are in the helper's mount namespace, and are read through `/proc/PID/root`. The
/// script `mount-helper` in varve-dist documents the protocol. Not thread-safe.
final class MountHelper implements MountSpace {
  static final Path SOCKET = Path.of("/run/varve-mount/socket");

  private static final int CAP_SYS_ADMIN = 21;
  private static final int MAX_MESSAGE = 4096;
  private static final Pattern GREETING = Pattern.compile("/proc/(\\d{1,9})/root/tmp/[\\w.-]+");

  private final SocketChannel connection;
  private final Path directory;
  private final Process instance;

  private MountHelper(SocketChannel connection, Path directory, ProcessHandle handle) {
    this.connection = connection;
    this.directory = directory;
    instance = new Instance(connection, handle);
  }

  /// True for root without `CAP_SYS_ADMIN`, as in the package's units. Other users mount through
  /// fusermount, and may not connect to the helper.
  static boolean isNeeded() throws IOException {
    List<String> status =
        Files.readAllLines(Path.of("/proc/self/status"), StandardCharsets.ISO_8859_1);
    return status.stream().anyMatch(line -> line.startsWith("Uid:\t0\t"))
        && status.stream()
            .filter(line -> line.startsWith("CapEff:\t"))
            .map(line -> Long.parseUnsignedLong(line.substring("CapEff:\t".length()), 16))
            .noneMatch(capabilities -> (capabilities & (1L << CAP_SYS_ADMIN)) != 0);
  }

  /// Starts an instance.
  ///
  /// @throws ApiException if it does not start
  static MountHelper connect(Path socket) throws IOException {
    SocketChannel connection;
    try {
      connection = SocketChannel.open(UnixDomainSocketAddress.of(socket));
    } catch (IOException e) {
      throw ApiException.usage(
          "cannot connect to the mount helper at %s: %s".formatted(socket, e.getMessage()),
          "restart it: systemctl restart varve-mount.socket");
    }
    try {
      String line = firstLine(Channels.newInputStream(connection));
      Matcher greeting = GREETING.matcher(line);
      ProcessHandle handle =
          greeting.matches()
              ? ProcessHandle.of(Long.parseLong(greeting.group(1))).orElse(null)
              : null;
      if (handle == null) {
        throw ApiException.usage(
            "the mount helper did not start: " + (line.isEmpty() ? "no message" : line),
            line.startsWith("unshare:")
                ? "it needs user namespaces: sysctl user.max_user_namespaces=1000"
                : "see its log: journalctl -u 'varve-mount*'");
      }
      return new MountHelper(connection, Path.of(line), handle);
    } catch (IOException | RuntimeException e) {
      try (connection) {
        throw e;
      }
    }
  }

  private static String firstLine(InputStream in) throws IOException {
    ByteArrayOutputStream line = new ByteArrayOutputStream();
    for (int c = in.read(); c >= 0 && c != '\n' && line.size() < MAX_MESSAGE; c = in.read()) {
      line.write(c);
    }
    return line.toString(StandardCharsets.UTF_8);
  }

  @Override
  public Path directory() {
    return directory;
  }

  @Override
  public void mount(Path point, Tool tool, Object... arguments) throws IOException {
    String program = String.valueOf(tool.program().getFileName());
    Path exit = directory.resolve(program + ".exit");
    Files.createDirectory(point);
    request(program, arguments);
    if (!awaitMount(point, millis -> Workspace.exits(instance, millis) || Files.exists(exit))) {
      try (InputStream log =
          Files.newInputStream(directory.resolve(program + ".log"), LinkOption.NOFOLLOW_LINKS)) {
        throw mountFailure(
            program, new String(log.readNBytes(MAX_MESSAGE), StandardCharsets.UTF_8));
      }
    }
  }

  @Override
  public Process guestfish(Tool guestfish, String settings) throws IOException {
    request("guestfish", settings.replaceAll("\\s", ""));
    return instance;
  }

  private void request(String program, Object... arguments) throws IOException {
    String line =
        Stream.concat(Stream.of(program), Stream.of(arguments).map(String::valueOf))
            .collect(Collectors.joining("\t", "", "\n"));
    instance.getOutputStream().write(line.getBytes(StandardCharsets.UTF_8));
  }

  @Override
  public String mountFix() {
    return "the mount helper needs /dev/fuse: modprobe fuse";
  }

  @Override
  public void close() throws IOException {
    connection.close();
    if (!Workspace.exits(instance, TIMEOUT.toMillis())) {
      throw new IOException("the mount helper does not exit: process " + instance.pid());
    }
  }

  /// The helper as a process whose input and output are the connection. Only systemd learns its
  /// exit status, so that is always 0.
  private static final class Instance extends Process {
    private final InputStream in;
    private final OutputStream out;
    private final ProcessHandle handle;

    Instance(SocketChannel connection, ProcessHandle handle) {
      in = Channels.newInputStream(connection);
      out = Channels.newOutputStream(connection);
      this.handle = handle;
    }

    @Override
    public OutputStream getOutputStream() {
      return out;
    }

    @Override
    public InputStream getInputStream() {
      return in;
    }

    @Override
    public InputStream getErrorStream() {
      return InputStream.nullInputStream();
    }

    @Override
    public int waitFor() {
      handle.onExit().join();
      return 0;
    }

    @Override
    public int exitValue() {
      if (handle.isAlive()) {
        throw new IllegalThreadStateException("the mount helper is running");
      }
      return 0;
    }

    @Override
    public void destroy() {
      handle.destroyForcibly();
    }

    @Override
    public ProcessHandle toHandle() {
      return handle;
    }
  }
}
