package invite

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode"

	"golang.org/x/net/idna"

	"outrider/mesh/identity"
	"outrider/offline/policy"
	"outrider/offline/typed"
)

// latin transliterates letters to ASCII.
var latin = strings.NewReplacer(strings.Split("æ,ae,œ,oe,þ,th,ð,d,',,"+
	"а,a,б,b,в,v,г,h,ґ,g,д,d,е,e,є,ie,ж,zh,з,z,и,y,і,i,к,k,л,l,м,m,н,n,о,o,п,p,р,r,с,s,т,t,у,u,ф,f,х,kh,ц,ts,ч,ch,ш,sh,щ,shch,"+
	"ь,,ъ,,ы,y,э,e,ю,iu,я,ia,ђ,dj,ј,j,љ,lj,њ,nj,ћ,c,џ,dz,"+
	"α,a,β,v,γ,g,δ,d,ε,e,ζ,z,η,i,θ,th,ι,i,κ,k,λ,l,μ,m,ν,n,ξ,x,ο,o,π,p,ρ,r,σ,s,τ,t,υ,y,φ,f,χ,ch,ψ,ps,ω,o", ",")...)

// GroupName returns the security group that a text in any script stands for, or "" if the
// text has no letter or digit. Earlier releases ignore a policy whose name is not ASCII, so
// Latin, Cyrillic and Greek are transliterated, and other scripts written in Punycode.
// The mapping must never change: it would split existing groups.
func GroupName(text string) string {
	if plain := hyphenated(text); policy.CheckName(plain) == nil {
		return plain
	}
	words := strings.Join(strings.FieldsFunc(latin.Replace(string(typed.Fold(text))), func(r rune) bool {
		return !unicode.In(r, unicode.L, unicode.N, unicode.M) || !identity.IsGraphic(r)
	}), "-")
	name, err := idna.Punycode.ToASCII(words)
	if words == "" || err == nil && policy.CheckName(name) == nil {
		return name
	}
	name = name[:min(len(name), policy.MaxName-9)]
	if policy.CheckName(name) != nil {
		name = "group"
	}
	return fmt.Sprintf("%s-%.4x", name, sha256.Sum256([]byte(words)))
}

func hyphenated(text string) string { return strings.Join(strings.Fields(strings.ToLower(text)), "-") }
