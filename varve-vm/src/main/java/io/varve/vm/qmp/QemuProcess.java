// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// A process and its command line, as `/proc` shows them.
///
/// @param home its directory in `/proc`
/// @param folder the directory that it was started in, as far as that is known
/// @param words the program and its arguments
record QemuProcess(Path home, Path folder, List<String> words) {
  private static final Path PROC = Path.of("/proc");
  private static final Path ROOT = Path.of("/");
  private static final Set<String> DAEMON = Set.of("-daemonize", "--daemonize", "-d", "--daemon");
  private static final Pattern SOCKET = Pattern.compile("socket:\\[(\\d+)]");
  private static final Pattern FLASH = Pattern.compile("/machine/\\w+\\.flash(\\d+)");
  private static final Pattern LAYER = Pattern.compile("[0-9a-f-]{36}\\.qcow2");
  private static final Pattern PLAIN = Pattern.compile("[\\w@%+=:,./-]+");

  /// @param id of the process, or of one of its threads
  /// @throws IOException if there is no such process
  static QemuProcess of(long id) throws IOException {
    Path home = PROC.resolve(Long.toString(id));
    List<String> words = new ArrayList<>(List.of(text(home.resolve("cmdline")).split("\0", -1)));
    // The last word also ends with a zero byte.
    words.removeLast();
    return new QemuProcess(home, startFolder(home, words), List.copyOf(words));
  }

  /// Names in `/proc` are arbitrary bytes, so malformed UTF-8 is replaced and not rejected.
  private static String text(Path file) throws IOException {
    return new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
  }

  /// A daemon changes to `/` after it has opened its files. Its environment still has the directory
  /// of the shell that started it.
  private static Path startFolder(Path home, List<String> words) throws IOException {
    try {
      Path now = Files.readSymbolicLink(home.resolve("cwd"));
      if (now.equals(ROOT) && words.stream().anyMatch(DAEMON::contains)) {
        for (String variable : text(home.resolve("environ")).split("\0", -1)) {
          if (variable.startsWith("PWD=/")) {
            return Path.of(variable.substring(4));
          }
        }
      }
      return now;
    } catch (AccessDeniedException _) {
      // Another user's process. Relative names then lead to no file, which callers report.
      return home.resolve("cwd");
    }
  }

  /// The QEMU behind a monitor, or empty if this user cannot see it.
  static Optional<QemuProcess> behind(Monitor monitor) throws VmException {
    List<Answer> processors = monitor.ask("query-cpus-fast").parts("return");
    List<String> sockets = new ArrayList<>();
    for (Answer chardev : monitor.ask("query-chardev").parts("return")) {
      socketOf(chardev).ifPresent(sockets::add);
    }
    try {
      long thread = processors.isEmpty() ? -1 : processors.getFirst().number("thread-id");
      if (Files.exists(PROC.resolve(Long.toString(thread)))) {
        QemuProcess found = of(thread);
        // In a container, QEMU reports an id of another PID namespace.
        if (sockets.stream().anyMatch(found::mentions)) {
          return Optional.of(found.startedAbove(monitor.socket(), sockets));
        }
      }
      return listeningOn(monitor.socket());
    } catch (IOException e) {
      throw new VmException("cannot read the VM's process in /proc: " + e, "Try again.", e);
    }
  }

  /// The path in an entry of `query-chardev`, such as `disconnected:unix:vm.qmp,server=on`.
  static Optional<String> socketOf(Answer chardev) throws VmException {
    String name = chardev.text("filename").replaceFirst("^disconnected:", "");
    return name.matches("unix:[^,].*")
        ? Optional.of(name.substring(5).replaceFirst(",server(=on)?$", ""))
        : Optional.empty();
  }

  private boolean mentions(String text) {
    return words.stream().anyMatch(word -> word.contains(text));
  }

  /// Corrects the start directory from a monitor that has a relative name.
  private QemuProcess startedAbove(Path monitor, List<String> sockets) throws IOException {
    if (sockets.stream().anyMatch(name -> BlockNodes.isSame(folder.resolve(name), monitor))) {
      return this;
    }
    Path real = monitor.toRealPath();
    for (String socket : sockets) {
      Path name = Path.of(socket).normalize();
      int above = real.getNameCount() - name.getNameCount();
      if (!name.isAbsolute() && real.endsWith(name)) {
        return new QemuProcess(
            home, above == 0 ? ROOT : ROOT.resolve(real.subpath(0, above)), words);
      }
    }
    return this;
  }

  /// The process that listens on a unix socket, or empty if this user can see none.
  static Optional<QemuProcess> listeningOn(Path socket) throws IOException {
    Map<String, Path> sockets = new HashMap<>();
    for (String line : text(PROC.resolve("net/unix")).split("\n", -1)) {
      // Num RefCount Protocol Flags Type St Inode Path
      String[] columns = line.strip().split("\\s+", 8);
      if (columns.length == 8
          && columns[7].endsWith(String.valueOf(socket.getFileName()))
          && columns[7].indexOf('\uFFFD') < 0) {
        sockets.put(columns[6], Path.of(columns[7]));
      }
    }
    try (var processes = Files.newDirectoryStream(PROC, "[0-9]*")) {
      for (Path process : processes) {
        for (Path open : openFiles(process)) {
          Matcher inode = SOCKET.matcher(open.toString());
          Path path = inode.matches() ? sockets.get(inode.group(1)) : null;
          if (path != null) {
            QemuProcess found = of(Long.parseLong(process.getFileName().toString()));
            if (BlockNodes.isSame(found.folder.resolve(path), socket)) {
              return Optional.of(found);
            }
          }
        }
      }
    } catch (DirectoryIteratorException e) {
      throw e.getCause();
    }
    return Optional.empty();
  }

  /// Empty if the process has exited or belongs to another user.
  private static List<Path> openFiles(Path process) {
    List<Path> open = new ArrayList<>();
    try (var files = Files.newDirectoryStream(process.resolve("fd"))) {
      for (Path file : files) {
        try {
          open.add(Files.readSymbolicLink(file));
        } catch (IOException _) {
          // Closed since the listing.
        }
      }
    } catch (IOException | DirectoryIteratorException _) {
      return List.of();
    }
    return open;
  }

  /// The open file that was given by a relative name, or empty if that is not certain.
  Optional<Path> openFile(Path name) {
    List<Path> open = openFiles(home);
    Path expected = folder.resolve(name).normalize();
    if (open.stream().anyMatch(file -> BlockNodes.isSame(file, expected))) {
      return Optional.of(expected);
    }
    return only(open.stream().filter(file -> file.endsWith(name.getFileName())).toList());
  }

  /// The open file of a layer, or null if that is not certain.
  ///
  /// @param start of the layer's id
  @Nullable Path openLayer(String start) {
    List<Path> found = new ArrayList<>();
    for (Path file : openFiles(home)) {
      String name = String.valueOf(file.getFileName());
      if (name.startsWith(start + "-") && LAYER.matcher(name).matches()) {
        found.add(file);
      }
    }
    return only(found).orElse(null);
  }

  private static Optional<Path> only(List<Path> files) {
    return Set.copyOf(files).size() == 1 ? Optional.of(files.getFirst()) : Optional.empty();
  }

  /// True if a name still leads to this file from the process's current directory.
  boolean reaches(String name, Path file) {
    return BlockNodes.isSame(home.resolve("cwd").resolve(name), file);
  }

  /// The values of all occurrences of an option.
  List<String> values(String option) {
    List<String> values = new ArrayList<>();
    for (int i = 0; i + 1 < words.size(); i++) {
      if (isOption(words.get(i), option)) {
        values.add(words.get(i + 1));
      }
    }
    return values;
  }

  private static boolean isOption(String word, String name) {
    return word.equals("-" + name) || word.equals("--" + name);
  }

  /// Splits `first,name=value,flag`, where a comma in a value is doubled. A first element without a
  /// name is returned under the empty name.
  static Map<String, String> options(String text) {
    Map<String, String> options = new LinkedHashMap<>();
    for (String option : text.replace(",,", "\0").split(",", 0)) {
      String whole = option.replace('\0', ',');
      int equals = whole.indexOf('=');
      if (options.isEmpty() && (equals < 0 || whole.startsWith("unix:"))) {
        options.put("", whole);
      } else if (equals < 0) {
        options.put(whole.replaceFirst("^no", ""), whole.startsWith("no") ? "off" : "on");
      } else {
        options.put(whole.substring(0, equals), whole.substring(equals + 1));
      }
    }
    return options;
  }

  /// The named sockets of its QMP monitors.
  List<Path> monitors() {
    Map<String, String> chardevs = new HashMap<>();
    for (String chardev : values("chardev")) {
      Map<String, String> options = options(chardev);
      chardevs.put(options.getOrDefault("id", ""), options.getOrDefault("path", ""));
    }
    List<String> paths = new ArrayList<>();
    for (int i = 0; i + 1 < words.size(); i++) {
      Map<String, String> options = options(words.get(i + 1));
      String first = options.getOrDefault("", "");
      if (isOption(words.get(i), "qmp") || isOption(words.get(i), "qmp-pretty")) {
        paths.add(
            first.startsWith("unix:")
                ? first.substring(5)
                : chardevs.getOrDefault(first.replaceFirst("^chardev:", ""), ""));
      } else if (isOption(words.get(i), "mon") && "control".equals(options.get("mode"))) {
        paths.add(chardevs.getOrDefault(options.getOrDefault("chardev", first), ""));
      }
    }
    // Java cannot connect to a name that is not UTF-8.
    return paths.stream()
        .filter(path -> !path.isEmpty() && path.indexOf('\uFFFD') < 0)
        .map(path -> folder.resolve(path).normalize())
        .toList();
  }

  /// True if QEMU was told to exit when its guest is reset.
  boolean exitsOnReboot() {
    String action = "reset";
    for (int i = 0; i < words.size(); i++) {
      if (isOption(words.get(i), "no-reboot")) {
        action = "shutdown";
      } else if (isOption(words.get(i), "action") && i + 1 < words.size()) {
        action = options(words.get(i + 1)).getOrDefault("reboot", action);
      }
    }
    return action.equals("shutdown");
  }

  /// Flash memory in a raw file.
  record Flash(Path file, boolean writable) {}

  /// The file of a device such as `/machine/system.flash1`, or null unless the command line gives
  /// it a raw file by an absolute path.
  @Nullable Flash flash(String device) {
    Matcher unit = FLASH.matcher(device);
    int next = 0;
    for (String value : unit.matches() ? values("drive") : List.<String>of()) {
      Map<String, String> drive = options(value);
      if ("pflash".equals(drive.get("if"))) {
        String number = drive.getOrDefault("index", Integer.toString(next++));
        String file = drive.getOrDefault("file", "");
        if (drive.getOrDefault("unit", number).equals(unit.group(1))
            && "raw".equals(drive.get("format"))
            && file.startsWith("/")) {
          String readOnly = drive.getOrDefault("readonly", drive.get("read-only"));
          return new Flash(Path.of(file), !NodeOptions.isOn(readOnly));
        }
      }
    }
    return null;
  }

  /// The command line, quoted for a shell.
  String commandLine() {
    StringBuilder line = new StringBuilder();
    for (String word : words) {
      line.append(line.isEmpty() ? "" : " ")
          .append(PLAIN.matcher(word).matches() ? word : "'" + word.replace("'", "'\\''") + "'");
    }
    return line.toString();
  }
}
