// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.ApiException;
import io.varve.engine.Varve;
import io.varve.engine.model.ImportSpec;
import io.varve.fuzz.FileWatch;
import io.varve.fuzz.FuzzTarget;
import io.varve.fuzz.OvaTarget;
import io.varve.fuzz.PoolFixture;
import io.varve.fuzz.QemuImages;
import io.varve.fuzz.Sandbox;
import io.varve.fuzz.Seed;
import io.varve.fuzz.SparseFiles;
import io.varve.fuzz.Trial;
import io.varve.image.LayerFormat;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/// `disk import` of real files, which is where the names in an image could be followed. The
/// [SparseFiles] are the image, a file `part` beside it, and the choice of the image's name.
public final class ImportTarget implements FuzzTarget {
  private static final List<String> NAMES =
      List.of("disk.img", "disk.vmdk", "disk.qcow2", "disk.vhd", "disk.vhdx", "disk.ova");

  private static final Set<LayerFormat> WITH_PARTS =
      Set.of(LayerFormat.VMDK, LayerFormat.VPC, LayerFormat.VHDX);

  private final Sandbox sandbox;
  private final Path images;
  private final Path part;
  private final FileWatch watch;
  private final PoolFixture pool;

  public ImportTarget(Sandbox sandbox) throws IOException {
    this.sandbox = sandbox;
    images = sandbox.directory("images");
    part = images.resolve("part");
    watch = new FileWatch(images);
    pool = new PoolFixture(sandbox, "target", _ -> {});
  }

  @Override
  public List<Seed> seeds() throws IOException {
    QemuImages qemu = QemuImages.in(sandbox);
    List<Seed> seeds = new ArrayList<>();
    qemu.written("qcow2", "cluster_size=512");
    qemu.img("snapshot -c first image");
    seeds.add(Seed.valid("qcow2", input("disk.qcow2", qemu.read("image"))));
    seeds.add(Seed.valid("ova", input("disk.ova", OvaTarget.archive(qemu, "ustar", "disk.vmdk"))));
    seeds.add(Seed.valid("extent", input("disk.vmdk", vmdk("part", ""))));
    seeds.add(Seed.refused("extent-of-img", input("disk.img", vmdk("part", ""))));
    seeds.add(Seed.refused("vmx", text("virtualHW.version = \"8\"\nide0.fileName = \"a.vmdk\"\n")));
    seeds.add(Seed.refused("vbox", text("<VirtualBox ><HardDisk uuid=\"1\" location=\"a.vdi\"/>")));
    seeds.add(Seed.refused("ovf", text(OvaTarget.descriptor(Sandbox.RELATIVE_SECRET))));

    qemu.img("create -f qcow2 -o cluster_size=1k,data_file=link image 1M");
    seeds.add(Seed.refused("data-file", input("disk.qcow2", qemu.read("image"))));
    qemu.img("create -f qed -o cluster_size=4k -u -b link -F raw image 1M");
    seeds.add(Seed.refused("qed-backing", input("disk.img", qemu.read("image"))));
    for (String name : List.of(Sandbox.RELATIVE_SECRET, sandbox.secret().toString(), "link")) {
      int number = seeds.size();
      qemu.img("create -f qcow2 -o cluster_size=1k -u -b " + name + " -F vmdk image 1M");
      seeds.add(Seed.refused("backing-" + number, input("disk.qcow2", qemu.read("image"))));
      seeds.add(Seed.refused("extent-" + number, input("disk.vmdk", vmdk(name, ""))));
      seeds.add(Seed.refused("parent-" + number, input("disk.vmdk", vmdk("part", name))));
    }
    return seeds;
  }

  private static byte[] vmdk(String extent, String parent) {
    return """
    version=1
    CID=1
    parentCID=ffffffff
    createType="monolithicFlat"
    parentFileNameHint="%s"
    RW 8 FLAT "%s" 0
    """
        .formatted(parent, extent)
        .getBytes(UTF_8);
  }

  private static byte[] text(String text) {
    return input("disk.img", text.getBytes(UTF_8));
  }

  private static byte[] input(String name, byte[] image) {
    return SparseFiles.encode(image, new byte[4096], new byte[] {(byte) NAMES.indexOf(name)});
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    List<MemoryStorage> files = SparseFiles.decode(input);
    Path image = images.resolve(SparseFiles.choose(files.get(2), NAMES));
    Sandbox.empty(images);
    SparseFiles.save(files.get(0), image);
    SparseFiles.save(files.get(1), part);
    watch.drain();
    ImportSource source;
    try {
      source = ImportSource.of(image, null);
    } catch (ApiException e) {
      trial.refused(e.toString());
      return;
    }
    // Not earlier: the search for newer overlays opens the files of the directory.
    Files.createSymbolicLink(images.resolve("link"), sandbox.secret());
    watch.drain();
    ImportSpec spec = source.images().getFirst();
    try (Varve varve = pool.restore()) {
      trial.attempt(() -> varve.disks().importImage(PoolFixture.POOL, "disk", spec));
    }
    if (watch.drain().contains(part) && !(spec.extents() && WITH_PARTS.contains(spec.format()))) {
      throw new AssertionError("the import of " + spec + " opened a file beside the image");
    }
  }

  @Override
  public void close() {
    watch.close();
  }
}
