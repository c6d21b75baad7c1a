// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.lang.annotation.ElementType;
import java.lang.annotation.Repeatable;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/// A task in the help of a long command. The first group has the common options, and must fit on
/// the first screen. Each visible option belongs to one group. Groups do not affect parsing.
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.TYPE)
@Repeatable(OptionGroup.All.class)
@interface OptionGroup {
  String title();

  /// A long name of each option, in the order in which they are listed.
  String[] options() default {};

  /// A paragraph that follows the options. Unlike picocli's texts, it is not a format string.
  String text() default "";

  /// The container of the repeated annotation.
  @Retention(RetentionPolicy.RUNTIME)
  @Target(ElementType.TYPE)
  @interface All {
    OptionGroup[] value();
  }
}
