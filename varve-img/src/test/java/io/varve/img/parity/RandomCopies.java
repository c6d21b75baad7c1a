// SPDX-License-Identifier: Apache-2.0
package io.varve.img.parity;

import java.util.random.RandomGenerator;

/// Makes random commands of qemu-img that take data from one image to another, or hold two against
/// each other.
final class RandomCopies {
  private static final String[] SPARSE = {"0", "512", "4k", "64k", "1M"};
  private static final String[] CACHES = {"none", "writeback", "writethrough", "unsafe"};

  private final RandomGenerator random;
  private final RandomImages images;

  RandomCopies(RandomGenerator random, RandomImages images) {
    this.random = random;
    this.images = images;
  }

  private boolean oneIn(int n) {
    return random.nextInt(n) == 0;
  }

  private String any(String[] of) {
    return of[random.nextInt(of.length)];
  }

  String convert() {
    int to = 1 + random.nextInt(RandomImages.COUNT - 1);
    int from = Math.max(0, images.below(to));
    RandomImage source = images.get(from);
    RandomImage old = images.get(to);
    StringBuilder line = new StringBuilder("qemu-img convert");
    RandomImage target;
    if (old != null && oneIn(6)) {
      target = old;
      line.append(" -n -O ").append(target.format());
      line.append(oneIn(3) ? " -c" : "").append(oneIn(4) ? " --target-is-zero" : "");
    } else if (oneIn(4)) {
      target = RandomImage.plain(to, "raw", source.size());
      line.append(" -O raw");
    } else {
      RandomOptions options = RandomOptions.of(random, false);
      target = options.image(to, source.size());
      line.append(" -O qcow2 -o ").append(options.text(to));
      int base = oneIn(5) ? images.below(to) : -1;
      if (base >= 0) {
        line.append(" -B " + images.get(base).name() + " -F " + images.get(base).format());
      }
      line.append(oneIn(3) ? " -c" : "");
      line.append(oneIn(6) ? " --bitmaps" + (oneIn(2) ? " --skip-broken-bitmaps" : "") : "");
    }
    line.append(oneIn(4) ? " -S " + any(SPARSE) : "");
    line.append(oneIn(5) ? " -W -m 1" : "");
    line.append(oneIn(8) ? " -t " + any(CACHES) + " -T " + any(CACHES) : "");
    line.append(oneIn(8) ? " -C" : "").append(oneIn(10) ? " --salvage" : "");
    line.append(oneIn(6) && images.haveSnapshots() ? " -l " + images.snapshot() : "");
    line.append(" -f " + source.format() + " " + source.name());
    RandomImage second = oneIn(12) ? images.get(Math.max(0, images.below(to))) : null;
    if (second != null && second.format().equals(source.format())) {
      line.append(" " + second.name());
      target.setSize(source.size() + second.size());
    }
    if (line.indexOf("--bitmaps") >= 0) {
      target.hasBitmaps();
    }
    images.put(to, target);
    return line + " " + target.name();
  }

  /// Empty where there is nothing to put upon another.
  String rebase() {
    int index = 1 + random.nextInt(RandomImages.COUNT - 1);
    RandomImage image = images.get(index);
    if (image == null) {
      return "";
    }
    int base = images.below(index);
    String line = "qemu-img rebase " + (oneIn(3) ? "-u " : "") + (oneIn(4) ? "-c " : "");
    line += "-f " + image.format() + " ";
    line +=
        base < 0 || oneIn(4)
            ? "-b ''"
            : "-b " + images.get(base).name() + " -F " + images.get(base).format();
    return line + " " + image.name();
  }

  String commit() {
    int index = images.existing();
    RandomImage image = images.get(index);
    String line = "qemu-img commit -f " + image.format();
    line += oneIn(4) ? " -d" : "";
    line += oneIn(5) && images.below(index) >= 0 ? " -b " + images.any().name() : "";
    return line + " " + image.name();
  }

  String compare() {
    RandomImage a = images.any();
    RandomImage b = images.any();
    return "qemu-img compare %s-f %s -F %s %s %s"
        .formatted(oneIn(4) ? "-s " : "", a.format(), b.format(), a.name(), b.name());
  }

  String measure() {
    String json = oneIn(2) ? "--output=json " : "";
    if (oneIn(3)) {
      RandomOptions options = RandomOptions.of(random, false);
      return "qemu-img measure %s-O qcow2 -o %s --size %d"
          .formatted(json, options.text(0), random.nextLong(1L << (10 + random.nextInt(36))));
    }
    RandomImage image = images.any();
    String to = oneIn(4) ? "raw" : "qcow2 -o " + RandomOptions.of(random, false).text(0);
    String at = oneIn(5) && images.haveSnapshots() ? "-l " + images.snapshot() + " " : "";
    return "qemu-img measure %s-O %s %s-f %s %s"
        .formatted(json, to, at, image.format(), image.name());
  }

  String dd() {
    int to = 1 + random.nextInt(RandomImages.COUNT - 1);
    RandomImage source = images.get(Math.max(0, images.below(to)));
    int block = oneIn(4) ? 1 + random.nextInt(100_000) : 512 << random.nextInt(9);
    long blocks = source.size() / block;
    String format = oneIn(2) ? "raw" : "qcow2";
    String line = "qemu-img dd -f " + source.format() + " -O " + format + " bs=" + block;
    long length = source.size();
    if (oneIn(2)) {
      long count = 1 + random.nextLong(blocks + 1);
      line += " count=" + count;
      length = Math.min(length, count * block);
    }
    if (oneIn(2)) {
      long skip = random.nextLong(Math.max(1, blocks));
      line += " skip=" + skip;
      length = Math.max(512, Math.min(length, source.size() - skip * block));
    }
    RandomImage target = RandomImage.plain(to, format, length);
    images.put(to, target);
    return line + " if=" + source.name() + " of=" + target.name();
  }

  /// One request at a time, so that the order in which clusters are taken is known, and none past
  /// the end: where a request fails QEMU leaves the image as it is, without closing it.
  String bench() {
    RandomImage image = images.any();
    int buffer = oneIn(3) ? 1 + random.nextInt(100_000) : 512 << random.nextInt(8);
    int step = oneIn(2) ? buffer : buffer + random.nextInt(200_000);
    long offset = oneIn(2) ? 0 : random.nextLong(image.size() / 2 + 1);
    long room = Math.floorDiv(image.size() - offset - buffer, step);
    String line = "qemu-img bench -d 1 -c " + Math.clamp(room, 1, 1 + random.nextInt(40));
    line += " -s " + buffer + " -S " + step + " -o " + offset;
    if (!oneIn(3)) {
      line += " -w --pattern " + random.nextInt(6);
      line += oneIn(3) ? " --flush-interval " + (1 + random.nextInt(9)) : "";
    }
    return room < 0
        ? "qemu-img info " + image.name()
        : line + " -f " + image.format() + " " + image.name();
  }
}
