// SPDX-License-Identifier: Apache-2.0
/// What a restore was asked for, and how this host still differs from that.
package io.varve.ops.goal;
