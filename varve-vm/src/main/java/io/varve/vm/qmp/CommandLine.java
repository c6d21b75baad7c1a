// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// What a QEMU was started with, as far as saved memory depends on it: machine, devices and their
/// order. Where the host has files and sockets does not matter.
///
/// @param machine its full name, such as `pc-q35-10.0`
record CommandLine(String program, String machine, List<Option> options) {
  /// The guest notices nothing of these.
  private static final Set<String> FOR_THE_HOST =
      Set.of(
          "-S",
          "-daemonize",
          "-pidfile",
          "-name",
          "-display",
          "-vnc",
          "-D",
          "-incoming",
          "-qmp",
          "-qmp-pretty",
          "-monitor",
          "-mon",
          "-chardev",
          "-netdev");

  /// Their value is a path.
  private static final Set<String> IMAGES =
      Set.of("", "-hda", "-hdb", "-hdc", "-hdd", "-cdrom", "-fda", "-fdb", "-pflash", "-sd");

  private static final Set<String> MAKE_DEVICES = Set.of("-device", "-drive", "-nic", "-net");

  private static final Pattern PATH =
      Pattern.compile("(?<=^|[,.])(file|filename|path)=(?:,,|[^,])*+");
  private static final Pattern PATH_IN_JSON =
      Pattern.compile("\"(file|filename|path)\"\\s*:\\s*\"(?:\\\\.|[^\"\\\\])*+\"");
  private static final Pattern WORD = Pattern.compile("(?:'[^']*+'|\\\\.|[^\\s'\\\\]++)++");
  private static final Pattern MACHINE = Pattern.compile("(?:type=)?([\\w.-]+)(?:,(.*))?");
  private static final Pattern VERSION = Pattern.compile("\\d+\\.\\d+");

  /// @param value empty if there is none
  /// @param essence what has to be the same
  record Option(String name, String value, String essence) {
    static Option of(String name, String value) {
      String essence = PATH.matcher(value).replaceAll("$1");
      essence = PATH_IN_JSON.matcher(essence).replaceAll("$1");
      if (IMAGES.contains(name) || (name.equals("-serial") && !value.equals("none"))) {
        essence = "";
      }
      return new Option(name, value, name + " " + essence);
    }

    @Override
    public String toString() {
      return (name + " " + value).strip();
    }
  }

  /// @param line as [QemuProcess#commandLine()] has it
  /// @param version of the QEMU that it started, such as `10.0.2`
  static CommandLine parse(String line, String version) {
    List<String> words = new ArrayList<>();
    Matcher word = WORD.matcher(line);
    while (word.find()) {
      words.add(unquoted(word.group()));
    }
    return of(words, version);
  }

  private static String unquoted(String word) {
    StringBuilder plain = new StringBuilder();
    boolean quoted = false;
    for (int i = 0; i < word.length(); i++) {
      char c = word.charAt(i);
      if (c == '\'') {
        quoted = !quoted;
      } else {
        plain.append(c == '\\' && !quoted ? word.charAt(++i) : c);
      }
    }
    return plain.toString();
  }

  private static CommandLine of(List<String> words, String version) {
    String program = words.isEmpty() ? "" : words.getFirst().replaceFirst(".*/", "");
    String machine = "pc";
    List<Option> options = new ArrayList<>();
    for (int i = 1; i < words.size(); i++) {
      String name = words.get(i).replaceFirst("^--", "-");
      String value = "";
      if (!name.startsWith("-")) {
        value = name;
        name = "";
      } else if (i + 1 < words.size() && !words.get(i + 1).startsWith("-")) {
        value = words.get(++i);
      }
      Matcher type = MACHINE.matcher(value);
      if ((name.equals("-machine") || name.equals("-M")) && type.matches()) {
        machine = type.group(1);
        name = "-machine";
        value = type.group(2) == null ? "" : type.group(2);
        if (value.isEmpty()) {
          continue;
        }
      }
      if (!FOR_THE_HOST.contains(name)) {
        options.add(Option.of(name, value));
      }
    }
    return new CommandLine(program, fullName(machine, version), options);
  }

  /// A short name stands for the machine that is as old as its QEMU.
  private static String fullName(String machine, String version) {
    Matcher release = VERSION.matcher(version);
    if (VERSION.matcher(machine).find() || !release.find()) {
      return machine;
    }
    String family =
        switch (machine) {
          case "pc" -> "pc-i440fx";
          case "q35" -> "pc-q35";
          default -> machine;
        };
    return family + "-" + release.group();
  }

  /// What another one has to be started with otherwise, to go on with the memory of this; empty if
  /// it fits.
  List<String> differences(CommandLine other) {
    List<String> differences = new ArrayList<>();
    if (!program.equals(other.program)) {
      differences.add(other.program + " instead of " + program);
    }
    if (!machine.equals(other.machine)) {
      differences.add("-machine %s instead of %s".formatted(other.machine, machine));
    }
    List<Option> more = new ArrayList<>(other.options);
    List<Option> less = new ArrayList<>();
    for (Option option : options) {
      if (!remove(more, each -> each.essence.equals(option.essence))) {
        less.add(option);
      }
    }
    for (Option option : less) {
      Option instead =
          more.stream().filter(each -> each.name.equals(option.name)).findFirst().orElse(null);
      more.remove(instead);
      differences.add(
          instead == null ? "no " + option : "%s instead of %s".formatted(instead, option));
    }
    more.forEach(option -> differences.add(option + " in addition"));
    if (differences.isEmpty() && !devices().equals(other.devices())) {
      differences.add("its devices in a different order");
    }
    return differences;
  }

  private static boolean remove(List<Option> options, Predicate<Option> which) {
    for (Option option : options) {
      if (which.test(option)) {
        return options.remove(option);
      }
    }
    return false;
  }

  private List<String> devices() {
    return options.stream()
        .filter(option -> MAKE_DEVICES.contains(option.name))
        .map(Option::essence)
        .toList();
  }
}
