// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.img.Console;
import io.varve.img.QemuImg;
import io.varve.img.program.QemuIo;
import io.varve.tests.Checkout;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// What `qemu-img` and `qemu-io` take, found out by trying: a command or an option that is none is
/// refused in words of its own before anything else is looked at. Nothing is named to work on.
final class ImgFacts {
  private static final Pattern COMMAND = Pattern.compile("(?m)^  ([a-z]+) [\\[(]");
  private static final Pattern FORMATS = Pattern.compile("(?m)^Supported formats: (.*)$");
  private static final Pattern CREATE_OPTION = Pattern.compile("(?m)^  ([\\w.-]+)=<");
  private static final Pattern IO_COMMAND = Pattern.compile("(?m)^([a-z_]+) .*-- ");
  private static final Pattern LONG_NAME =
      Pattern.compile("LongOption\\s*\\.\\s*\\w+\\(\\s*\"([a-z0-9-]+)\"");

  /// A program under one of its names.
  private interface Program {
    int run(Console console, String... arguments);
  }

  private final Path folder;

  /// @param folder an empty one to run in
  ImgFacts(Path folder) {
    this.folder = folder;
  }

  Stream<String> all() {
    Set<String> names = names();
    List<String> lines = new ArrayList<>();
    String help = img("--help");
    for (String command : found(COMMAND, help)) {
      lines.add("qemu-img " + command + ": is a command");
      for (String name : names) {
        add("qemu-img " + command, name, img(command, name), lines);
      }
    }
    for (String name : names) {
      add("qemu-io", name, io(name), lines);
    }
    for (String format : found(FORMATS, help).getFirst().split(" ")) {
      for (String option :
          found(CREATE_OPTION, img("create", "-f", format, "-o", "help", "none"))) {
        lines.add("qemu-img create -f %s: takes -o %s=VALUE".formatted(format, option));
      }
    }
    found(IO_COMMAND, io("-c", "help"))
        .forEach(command -> lines.add("qemu-io -c " + command + ": is a command"));
    return lines.stream();
  }

  private static void add(String command, String option, String answer, List<String> lines) {
    boolean none = answer.contains("unrecognized option") || answer.contains("invalid option");
    boolean value = answer.contains("missing argument") || answer.contains("requires an argument");
    if (!none) {
      lines.add("%s: takes %s%s".formatted(command, option, value ? " VALUE" : ""));
    }
  }

  /// Each letter, and each long name that stands in the sources.
  private static Set<String> names() {
    Set<String> names = new TreeSet<>();
    IntStream.concat(IntStream.rangeClosed('a', 'z'), IntStream.rangeClosed('A', 'Z'))
        .forEach(letter -> names.add("-" + (char) letter));
    Checkout.javaFiles().stream()
        .filter(file -> file.toString().contains("/varve-img/src/main/"))
        .forEach(file -> found(LONG_NAME, text(file)).forEach(name -> names.add("--" + name)));
    return names;
  }

  private static String text(Path file) {
    try {
      return Files.readString(file);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static List<String> found(Pattern pattern, String text) {
    return pattern.matcher(text).results().map(match -> match.group(1)).toList();
  }

  private String img(String... arguments) {
    return run(QemuImg::run, "qemu-img", arguments);
  }

  private String io(String... arguments) {
    return run(QemuIo::run, "qemu-io", arguments);
  }

  private String run(Program program, String name, String... arguments) {
    ByteArrayOutputStream answer = new ByteArrayOutputStream();
    program.run(
        new Console(name, folder, InputStream.nullInputStream(), answer, answer), arguments);
    return answer.toString(StandardCharsets.UTF_8);
  }
}
