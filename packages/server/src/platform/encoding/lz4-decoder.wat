;; Decodes the beginning of an LZ4 block. For any input, it gives the same bytes as `decode` in storage/blocks/lz4.ts.
;; `npm run generate` assembles it into gen/lz4-decoder.ts.
;;
;; A block is a series of sequences. Each has a token with two lengths, literal bytes, and the offset of a match, which
;; repeats earlier output. Source: "LZ4 Block Format Description" (lz4_Block_format.md).
(module
  ;; 4 MiB hold the largest value that etcd accepts by default, before and after decoding. Untouched pages cost nothing.
  (memory (export "memory") 64 64)

  ;; Reads [$in, $inEnd), and writes from $outStart up to $outEnd. Returns where the output ends, which is before $outEnd if
  ;; the input is damaged or too short. Copies move 16 bytes at a time, and may write up to 64 bytes beyond $outEnd.
  (func (export "decode") (param $in i32) (param $inEnd i32) (param $outStart i32) (param $outEnd i32) (result i32)
    (local $out i32) (local $token i32) (local $length i32) (local $byte i32) (local $offset i32)
    (local $from i32) (local $to i32)
    (local.set $out (local.get $outStart))
    (block $stop
      (loop $sequence
        (br_if $stop (i32.ge_u (local.get $in) (local.get $inEnd)))
        (local.set $token (i32.load8_u (local.get $in)))
        (local.set $in (i32.add (local.get $in) (i32.const 1)))

        ;; The number of literals. A length of 15 continues in further bytes, up to one that is not 255.
        (local.set $length (i32.shr_u (local.get $token) (i32.const 4)))
        (if (i32.eq (local.get $length) (i32.const 15))
          (then
            (loop $more
              (br_if $stop (i32.ge_u (local.get $in) (local.get $inEnd)))
              (local.set $byte (i32.load8_u (local.get $in)))
              (local.set $in (i32.add (local.get $in) (i32.const 1)))
              (local.set $length (i32.add (local.get $length) (local.get $byte)))
              (br_if $more (i32.eq (local.get $byte) (i32.const 255))))))

        ;; The literals.
        (local.set $from (local.get $in))
        (local.set $in (i32.add (local.get $in) (local.get $length)))
        (br_if $stop (i32.gt_u (local.get $in) (local.get $inEnd)))
        (local.set $to (local.get $out))
        (local.set $out (i32.add (local.get $out) (local.get $length)))
        (if (i32.gt_u (local.get $out) (local.get $outEnd)) (then (local.set $out (local.get $outEnd))))
        (loop $copy
          (v128.store (local.get $to) (v128.load (local.get $from)))
          (local.set $from (i32.add (local.get $from) (i32.const 16)))
          (local.set $to (i32.add (local.get $to) (i32.const 16)))
          (br_if $copy (i32.lt_u (local.get $to) (local.get $out))))

        ;; The offset of the match, which must point into the output. The unsigned comparison refuses 0 too.
        (local.set $offset (i32.load16_u (local.get $in)))
        (local.set $in (i32.add (local.get $in) (i32.const 2)))
        (br_if $stop (i32.gt_u (local.get $in) (local.get $inEnd)))
        (br_if $stop
          (i32.ge_u (i32.sub (local.get $offset) (i32.const 1)) (i32.sub (local.get $out) (local.get $outStart))))

        ;; The length of the match, less 4.
        (local.set $length (i32.and (local.get $token) (i32.const 15)))
        (if (i32.eq (local.get $length) (i32.const 15))
          (then
            (loop $more
              (br_if $stop (i32.ge_u (local.get $in) (local.get $inEnd)))
              (local.set $byte (i32.load8_u (local.get $in)))
              (local.set $in (i32.add (local.get $in) (i32.const 1)))
              (local.set $length (i32.add (local.get $length) (local.get $byte)))
              (br_if $more (i32.eq (local.get $byte) (i32.const 255))))))

        ;; The match. It may overlap the bytes that it produces.
        (local.set $from (i32.sub (local.get $out) (local.get $offset)))
        (local.set $to (local.get $out))
        (local.set $out (i32.add (local.get $out) (i32.add (local.get $length) (i32.const 4))))
        (if (i32.gt_u (local.get $out) (local.get $outEnd)) (then (local.set $out (local.get $outEnd))))
        ;; A pattern that is shorter than one load is doubled until it is long enough.
        (loop $double
          (if (i32.lt_u (local.get $offset) (i32.const 16))
            (then
              (v128.store (local.get $to) (v128.load (local.get $from)))
              (local.set $to (i32.add (local.get $to) (local.get $offset)))
              (local.set $offset (i32.shl (local.get $offset) (i32.const 1)))
              (br $double))))
        (loop $copy
          (v128.store (local.get $to) (v128.load (local.get $from)))
          (v128.store offset=16 (local.get $to) (v128.load offset=16 (local.get $from)))
          (local.set $from (i32.add (local.get $from) (i32.const 32)))
          (local.set $to (i32.add (local.get $to) (i32.const 32)))
          (br_if $copy (i32.lt_u (local.get $to) (local.get $out))))
        (br_if $sequence (i32.lt_u (local.get $out) (local.get $outEnd)))))
    (local.get $out)))
