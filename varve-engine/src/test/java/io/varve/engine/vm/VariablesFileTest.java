// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.ImageException;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class VariablesFileTest {
  @TempDir Path folder;
  private final byte[] flash = new byte[540672];
  private Path raw;
  private Path image;

  @BeforeEach
  void create() throws IOException {
    new Random(62).nextBytes(flash);
    Arrays.fill(flash, 1 << 16, 1 << 18, (byte) 0);
    raw = Files.write(folder.resolve("vars.fd"), flash);
    image = folder.resolve("vars.qcow2");
  }

  @Test
  void readsASparseImageOfQemu() throws IOException {
    QemuTools.require().img("convert", "-O", "qcow2", raw.toString(), image.toString()).ok();

    assertThat(VariablesFile.readFor(image, raw)).isEqualTo(flash);
    assertThat(VariablesFile.isSame(image, raw)).isTrue();
    flash[0]++;
    assertThat(VariablesFile.isSame(image, Files.write(raw, flash))).isFalse();
  }

  @Test
  void writesAnImageThatQemuReads() throws IOException {
    Files.write(image, VariablesFile.readFor(raw, image));

    QemuTools qemu = QemuTools.require();
    qemu.img("check", "-f", "qcow2", image.toString()).ok();
    qemu.img("compare", "-f", "qcow2", image.toString(), raw.toString()).ok();
  }

  @ParameterizedTest
  @ValueSource(strings = {"backing_fmt=raw,backing_file=", "data_file="})
  void refusesAnImageThatNamesAnotherFile(String option) throws IOException {
    QemuTools.require()
        .img("create", "-f", "qcow2", "-o", option + raw, image.toString(), "528K")
        .ok();

    assertThatThrownBy(() -> VariablesFile.read(image, true)).isInstanceOf(ImageException.class);
  }
}
