/// Replaces letters, digits and punctuation with their ASCII equivalents, as Lucene's ASCIIFoldingFilter does.
///
/// Unlike Lucene, it also drops combining marks after an ASCII character, so that both spellings of `é` fold to `e`.
enum ASCIIFolding {
    static func folded(_ points: [Int32]) -> [Int32] {
        if points.allSatisfy({ $0 < 0x80 }) { return points }
        var plain: [Int32] = []
        // The table takes precedence over a code point's decomposition.
        for point in replaced(CodePoints.decomposed(replaced(points))) {
            if let last = plain.last, last < 0x80, CodePoints.combiningClass(point) != 0 { continue }
            plain.append(point)
        }
        return plain
    }

    private static func replaced(_ points: [Int32]) -> [Int32] {
        var result: [Int32] = []
        result.reserveCapacity(points.count)
        for point in points {
            if point >= 0x80, let ascii = equivalents[point] { result += ascii } else { result.append(point) }
        }
        return result
    }

    private static let equivalents: [Int32: [Int32]] = {
        var equivalents: [Int32: [Int32]] = [:]
        for entry in table.unicodeScalars.map({ Int32($0.value) }).split(whereSeparator: { $0 <= 0x20 }) {
            let ascii = [Int32](entry.prefix { $0 < 0x80 })
            for point in entry.dropFirst(ascii.count) { equivalents[point] = ascii }
        }
        return equivalents
    }()

    /// Each entry is an ASCII text, followed by the code points that fold to it. These are the results of Lucene 8.8 that
    /// decomposition does not give, except for U+01E7, a small g that Lucene folds to a capital.
    private static let table: String = """
        !！ !!‼ !?⁉ \"«»“”„″‶❝❞❮❯＂ #＃ $＄ %⁒％ &＆ '‘’‚‛′‵‹›❛❜＇ (⁽₍❨❪（ ((⸨ (1)⑴ (10)⑽ (11)⑾
        (12)⑿ (13)⒀ (14)⒁ (15)⒂ (16)⒃ (17)⒄ (18)⒅ (19)⒆ (2)⑵ (20)⒇ (3)⑶ (4)⑷ (5)⑸ (6)⑹ (7)⑺
        (8)⑻ (9)⑼ (a)⒜ (b)⒝ (c)⒞ (d)⒟ (e)⒠ (f)⒡ (g)⒢ (h)⒣ (i)⒤ (j)⒥ (k)⒦ (l)⒧ (m)⒨ (n)⒩ (o)⒪
        (p)⒫ (q)⒬ (r)⒭ (s)⒮ (t)⒯ (u)⒰ (v)⒱ (w)⒲ (x)⒳ (y)⒴ (z)⒵ )⁾₎❩❫） ))⸩ *⁎＊ +⁺₊＋ ,，
        -‐‑‒–—⁻₋－ .． /⁄／ 0⁰₀⓪⓿０ 1¹₁①⓵❶➀➊１ 1.⒈ 10⑩⓾❿➉➓ 10.⒑ 11⑪⓫ 11.⒒ 12⑫⓬ 12.⒓ 13⑬⓭ 13.⒔
        14⑭⓮ 14.⒕ 15⑮⓯ 15.⒖ 16⑯⓰ 16.⒗ 17⑰⓱ 17.⒘ 18⑱⓲ 18.⒙ 19⑲⓳ 19.⒚ 2²₂②⓶❷➁➋２ 2.⒉ 20⑳⓴ 20.⒛
        3³₃③⓷❸➂➌３ 3.⒊ 4⁴₄④⓸❹➃➍４ 4.⒋ 5⁵₅⑤⓹❺➄➎５ 5.⒌ 6⁶₆⑥⓺❻➅➏６ 6.⒍ 7⁷₇⑦⓻❼➆➐７ 7.⒎ 8⁸₈⑧⓼❽➇➑８ 8.⒏
        9⁹₉⑨⓽❾➈➒９ 9.⒐ :： ;⁏； <❬❰＜ =⁼₌＝ >❭❱＞ ?？ ?!⁈ ??⁇ @＠ AƏȺᴀⒶＡ AAꜲ AEÆᴁ AOꜴ AUꜶ AVꜸꜺ AYꜼ
        BƁƂɃʙᴃⒷＢ CƇȻʗᴄⒸＣ DÐĐƉƊƋᴅᴆⒹꝹＤ DZǄǱ Dzǅǲ EƎƐɆᴇⒺⱻＥ FƑⒻꜰꝻꟻＦ GƓǤǥɢʛⒼꝽꝾＧ HĦʜⒽⱧⱵＨ HVǶ
        IƖƗɪᵻⒾꟾＩ IJĲ JɈᴊⒿＪ KƘᴋⓀⱩꝀꝂꝄＫ LĿŁȽʟᴌⓁⱠⱢꝆꝈꞀＬ LJǇ LLỺ Ljǈ MƜᴍⓂⱮꟽꟿＭ NŊƝȠɴᴎⓃＮ NJǊ Njǋ
        OØƆƟᴏᴐⓄꝊꝌＯ OEŒɶ OOꝎ OUȢᴕ PƤᴘⓅⱣꝐꝒꝔＰ QɊⓆꝖꝘＱ RɌʀʁᴙᴚⓇⱤꝚꞂＲ SⓈꜱꞅＳ SSẞ TŦƬƮȾᴛⓉꞆＴ THÞꝦ TZꜨ
        UɄᴜᵾⓊＵ VƲɅᴠỼⓋꝞꝨＶ VYꝠ WǷᴡⓌⱲＷ XⓍＸ YƳɎʏỾⓎＹ ZƵȜȤᴢⓏⱫꝢＺ [⁅❲［ \\＼ ]⁆❳］ ^‸＾ _＿ aɐəɚᶏᶕẚₐₔⓐⱥⱯａ
        aaꜳ aeæᴂ aoꜵ auꜷ avꜹꜻ ayꜽ bƀƃɓᵬᶀⓑｂ cƈȼɕↄⓒꜾꜿｃ dðđƌȡɖɗᵭᶁᶑⓓꝺｄ dbȸ dzǆǳʣʥ
        eǝɇɘɛɜɝɞʚᴈᶒᶓᶔₑⓔⱸｅ fƒᵮᶂẛⓕꝼｆ ffﬀ ffiﬃ fflﬄ fiﬁ flﬂ gɠɡᵷᵹᶃⓖꝿｇ hħɥɦʮʯⓗⱨⱶｈ hvƕ iıɨᴉᵢᵼᶖⁱⓘｉ
        ijĳ jȷɉɟʄʝⓙⱼｊ kƙʞᶄⓚⱪꝁꝃꝅｋ lŀłƚȴɫɬɭᶅⓛⱡꝇꝉꞁｌ ljǉ llỻ lsʪ lzʫ mɯɰɱᵯᶆⓜｍ nŉŋƞȵɲɳᵰᶇⁿⓝｎ njǌ
        oøɔɵᴖᴗᶗₒⓞⱺꝋꝍｏ oeœᴔ ooꝏ ouȣ pƥᵱᵽᶈⓟꝑꝓꝕꟼｐ qĸɋʠⓠꝗꝙｑ qpȹ rɍɼɽɾɿᵣᵲᵳᶉⓡꝛꞃｒ sſȿʂᵴᶊẜẝⓢꞄｓ ssß
        stﬆ tŧƫƭȶʇʈᵵⓣⱦｔ tcʨ thþᵺꝧ tsʦ tzꜩ uʉᵤᶙⓤｕ ueᵫ vʋʌᵥᶌⓥⱱⱴꝟｖ vyꝡ wƿʍⓦⱳｗ xᶍₓⓧｘ yƴɏʎỿⓨｙ
        zƶȝȥɀʐʑᵶᶎⓩⱬꝣｚ {❴｛ }❵｝ ~⁓～
        """
}
