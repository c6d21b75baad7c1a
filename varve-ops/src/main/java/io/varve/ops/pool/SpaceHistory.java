// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.api.system.SpaceSample;
import io.varve.backup.Repositories;
import io.varve.backup.RepositoryDrive;
import io.varve.engine.VarveException;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.model.PoolView;
import io.varve.ops.OperationContext;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.ToDoubleFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The space of a home's pools and directory repositories over time. It decides nothing about data.
///
/// The file has a line for each sample: epoch seconds, pool or repository ID, used bytes and free
/// bytes. It is bounded by count instead of age, so that a wrong clock cannot erase it.
public final class SpaceHistory {
  private static final String FILE = "space-history";
  private static final long INTERVAL_SECONDS = Duration.ofHours(6).toSeconds();
  private static final int MAX_ROUNDS = 360;
  private static final Duration FORECAST_BASIS = Duration.ofDays(7);
  private static final Pattern LINE = Pattern.compile("(\\d{1,12}) (\\S+) (\\d{1,18}) (\\d{1,18})");

  private record Sample(long time, String poolId, long used, long free) {
    String line() {
      return time + " " + poolId + " " + used + " " + free + "\n";
    }
  }

  private SpaceHistory() {}

  /// The samples of the pools that the caller sees, oldest first.
  public static List<SpaceSample> list(OperationContext context) throws IOException {
    Map<String, String> names = new HashMap<>();
    for (PoolView pool : context.internals().poolsWithoutSpace()) {
      names.put(pool.id().toString(), pool.name());
    }
    List<SpaceSample> visible = new ArrayList<>();
    for (Sample each : read(context)) {
      String pool = names.get(each.poolId);
      if (pool != null) {
        visible.add(new SpaceSample(pool, Instant.ofEpochSecond(each.time), each.used, each.free));
      }
    }
    visible.sort(Comparator.comparing(SpaceSample::time));
    return visible;
  }

  /// Samples all pools and repositories if that is due. A failure is only a warning.
  public static void sample(OperationContext context) {
    Path file = context.home().resolve(FILE);
    long now = context.clock().instant().getEpochSecond();
    try {
      List<Sample> samples = read(context);
      if (samples.stream().anyMatch(each -> Math.abs(now - each.time) < INTERVAL_SECONDS)) {
        return;
      }
      for (PoolView pool : context.varve().pools().list()) {
        File folder = pool.path().toFile();
        if (pool.problem() == null && folder.isDirectory()) {
          samples.add(
              new Sample(
                  now, pool.id().toString(), pool.allocatedBytes(), folder.getUsableSpace()));
        }
      }
      sampleRepositories(context, now, samples);
      Set<Long> kept =
          samples.reversed().stream()
              .map(Sample::time)
              .distinct()
              .limit(MAX_ROUNDS)
              .collect(Collectors.toSet());
      samples.removeIf(each -> !kept.contains(each.time));
      if (!samples.isEmpty()) {
        AtomicFile.of(file).write(samples.stream().map(Sample::line).collect(Collectors.joining()));
      }
    } catch (IOException e) {
      context.warn("cannot update %s: %s".formatted(file, e.getMessage()));
    }
  }

  /// What upkeep will prune counts as free.
  private static void sampleRepositories(OperationContext context, long now, List<Sample> samples)
      throws IOException {
    Repositories home = new Repositories(context.home());
    for (String name : home.names()) {
      try {
        Repositories.Entry entry = home.get(name);
        RepositoryDrive drive = RepositoryDrive.of(home, entry);
        if (drive != null) {
          long stored = home.storedBytes(entry);
          long used =
              entry.settings().autoPrune() ? home.unusedSpace(entry).neededBytes(stored) : stored;
          samples.add(new Sample(now, entry.id(), used, drive.freeBytes() + stored - used));
        }
      } catch (VarveException | IOException e) {
        context.warn(
            "cannot measure the space of repository %s: %s".formatted(name, e.getMessage()));
      }
    }
  }

  private static List<Sample> read(OperationContext context) throws IOException {
    Path file = context.home().resolve(FILE);
    List<String> lines =
        Files.exists(file) ? Files.readAllLines(file, StandardCharsets.ISO_8859_1) : List.of();
    List<Sample> samples = new ArrayList<>();
    for (String line : lines) {
      Matcher fields = LINE.matcher(line);
      if (fields.matches()) {
        samples.add(
            new Sample(
                Long.parseLong(fields.group(1)),
                fields.group(2),
                Long.parseLong(fields.group(3)),
                Long.parseLong(fields.group(4))));
      }
    }
    if (samples.size() < lines.size()) {
      context.warn(file + " has damaged lines; upkeep drops them with its next sample");
    }
    return samples;
  }

  /// The days until each pool's file system is full if the past week continues, by pool. A pool is
  /// left out if it does not fill, or if its samples span less than a day.
  public static Map<String, Double> daysLeft(OperationContext context) throws IOException {
    Map<String, Double> days = new HashMap<>();
    list(context).stream()
        .collect(Collectors.groupingBy(SpaceSample::pool))
        .forEach((pool, samples) ->
            days.compute(pool, (_, _) -> daysLeft(samples, context.clock().instant())));
    return days;
  }

  /// The same for the file system of a repository; null if it would be left out.
  public static @Nullable Double daysLeft(OperationContext context, Repositories.Entry repository)
      throws IOException {
    return daysLeft(
        read(context).stream()
            .filter(each -> each.poolId.equals(repository.id()))
            .map(each ->
                new SpaceSample(
                    repository.name(), Instant.ofEpochSecond(each.time), each.used, each.free))
            .sorted(Comparator.comparing(SpaceSample::time))
            .toList(),
        context.clock().instant());
  }

  private static @Nullable Double daysLeft(List<SpaceSample> samples, Instant now) {
    List<SpaceSample> week =
        samples.stream()
            .filter(
                each -> !each.time().isAfter(now) && each.time().isAfter(now.minus(FORECAST_BASIS)))
            .toList();
    if (week.isEmpty()
        || Duration.between(week.getFirst().time(), week.getLast().time()).toDays() < 1) {
      return null;
    }
    // A file system that was enlarged once must not hide the growth.
    double perDay =
        Math.max(slope(week, SpaceSample::usedBytes), -slope(week, SpaceSample::freeBytes));
    return perDay > 0 ? week.getLast().freeBytes() / perDay : null;
  }

  /// In bytes per day, by least squares, because retention makes the curve a sawtooth.
  private static double slope(List<SpaceSample> samples, ToDoubleFunction<SpaceSample> bytes) {
    ToDoubleFunction<SpaceSample> day = each -> each.time().getEpochSecond() / 86_400.0;
    double meanDay = samples.stream().mapToDouble(day).average().orElseThrow();
    double meanBytes = samples.stream().mapToDouble(bytes).average().orElseThrow();
    double covariance = 0;
    double variance = 0;
    for (SpaceSample each : samples) {
      double offset = day.applyAsDouble(each) - meanDay;
      covariance += offset * (bytes.applyAsDouble(each) - meanBytes);
      variance += offset * offset;
    }
    return covariance / variance;
  }
}
