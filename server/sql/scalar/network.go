package scalar

import (
	"math/big"
	"slices"
	"strconv"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

func init() {
	add(map[string]Func{
		"network_sub": contains(func(a, b inet) bool { return a.Bits > b.Bits && within(a, b) }),
		"network_subeq": contains(func(a, b inet) bool {
			return a.Bits >= b.Bits && within(a, b)
		}),
		"network_sup": contains(func(a, b inet) bool { return a.Bits < b.Bits && within(b, a) }),
		"network_supeq": contains(func(a, b inet) bool {
			return a.Bits <= b.Bits && within(b, a)
		}),
		"network_overlap":  contains(func(a, b inet) bool { return within(a, b) || within(b, a) }),
		"inet_same_family": contains(func(inet, inet) bool { return true }),

		"network_host":    func(a []Value) (Value, error) { return text(a[0].Inet().Host()) },
		"network_show":    func(a []Value) (Value, error) { return pgtypes.NewInet(pgtypes.Cidr, a[0].Inet()), nil },
		"inet_abbrev":     same,
		"cidr_abbrev":     abbreviate,
		"network_masklen": func(a []Value) (Value, error) { return integer(a[0].Inet().Bits) },
		"network_family": func(a []Value) (Value, error) {
			return integer(map[int]int{4: 4, 16: 6}[len(a[0].Inet().Addr)])
		},
		"network_network": network,
		"inet_to_cidr":    network,
		"network_broadcast": func(a []Value) (Value, error) {
			i := a[0].Inet()
			return bitwise(i.Masked(true), hostMask(i), i.Bits, func(a, b byte) byte { return a | b })
		},
		"network_netmask": func(a []Value) (Value, error) {
			i := a[0].Inet()
			return bitwise(hostMask(i), hostMask(i), 8*len(i.Addr), func(a, _ byte) byte { return ^a })
		},
		"network_hostmask": func(a []Value) (Value, error) {
			i := a[0].Inet()
			return pgtypes.NewInet(pgtypes.Inet, inet{Addr: hostMask(i), Bits: 8 * len(i.Addr)}), nil
		},
		"inet_set_masklen": setMask(pgtypes.Inet),
		"cidr_set_masklen": setMask(pgtypes.Cidr),
		"inet_merge":       mergeNetworks,
	})
}

func init() {
	add(map[string]Func{
		"inetnot": func(a []Value) (Value, error) {
			i := a[0].Inet()
			return bitwise(i.Addr, i.Addr, i.Bits, func(a, _ byte) byte { return ^a })
		},
		"inetand": bitwiseInet("AND", func(a, b byte) byte { return a & b }),
		"inetor":  bitwiseInet("OR", func(a, b byte) byte { return a | b }),
		"inetpl":  func(a []Value) (Value, error) { return moveInet(a[0].Inet(), big.NewInt(a[1].Int())) },
		"inetmi_int8": func(a []Value) (Value, error) {
			return moveInet(a[0].Inet(), new(big.Int).Neg(big.NewInt(a[1].Int())))
		},
		"inetmi": func(a []Value) (Value, error) {
			x, y := a[0].Inet(), a[1].Inet()
			if len(x.Addr) != len(y.Addr) {
				return Value{}, differentSizes("subtract")
			}

			n := new(big.Int).Sub(new(big.Int).SetBytes(x.Addr), new(big.Int).SetBytes(y.Addr))
			if !n.IsInt64() {
				return Value{}, inetRange
			}

			return pgtypes.NewInt(n.Int64()), nil
		},
	})
}

type inet = pgtypes.InetValue

var inetRange = sqlstate.New(sqlstate.NumericValueOutOfRange, "result is out of range")

func differentSizes(what string) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, "cannot %s inet values of different sizes", what)
}

// contains returns a function that applies test to two addresses. The result is false if their families differ.
func contains(test func(a, b inet) bool) Func {
	return func(a []Value) (Value, error) {
		x, y := a[0].Inet(), a[1].Inet()
		return boolean(len(x.Addr) == len(y.Addr) && test(x, y))
	}
}

// within reports whether an address lies in the network of another.
func within(a, network inet) bool { return a.Prefix(network, network.Bits) == network.Bits }

// hostMask returns a mask in which the host bits of the address are set.
func hostMask(i inet) []byte {
	all := inet{Addr: slices.Repeat([]byte{0xff}, len(i.Addr)), Bits: i.Bits}
	return all.Masked(false)
}

// bitwise combines two addresses byte by byte into an inet value.
func bitwise(a, b []byte, bits int, f func(a, b byte) byte) (Value, error) {
	out := make([]byte, len(a))
	for i := range a {
		out[i] = f(a[i], b[i])
	}
	return pgtypes.NewInet(pgtypes.Inet, inet{Addr: out, Bits: bits}), nil
}

func bitwiseInet(name string, f func(a, b byte) byte) Func {
	return func(a []Value) (Value, error) {
		x, y := a[0].Inet(), a[1].Inet()
		if len(x.Addr) != len(y.Addr) {
			return Value{}, differentSizes(name)
		}
		return bitwise(x.Addr, y.Addr, max(x.Bits, y.Bits), f)
	}
}

func moveInet(i inet, by *big.Int) (Value, error) {
	n := new(big.Int).Add(new(big.Int).SetBytes(i.Addr), by)
	if n.Sign() < 0 || n.BitLen() > 8*len(i.Addr) {
		return Value{}, inetRange
	}
	return pgtypes.NewInet(pgtypes.Inet, inet{Addr: n.FillBytes(make([]byte, len(i.Addr))), Bits: i.Bits}), nil
}

func network(a []Value) (Value, error) {
	i := a[0].Inet()
	return pgtypes.NewInet(pgtypes.Cidr, inet{Addr: i.Masked(true), Bits: i.Bits}), nil
}

// setMask is set_masklen, where -1 stands for the whole address.
func setMask(typ pgtypes.OID) Func {
	return func(a []Value) (Value, error) {
		i := a[0].Inet()
		bits := int(a[1].Int())
		if bits == -1 {
			bits = 8 * len(i.Addr)
		}
		if bits < 0 || bits > 8*len(i.Addr) {
			return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid mask length: %d", a[1].Int())
		}

		i.Bits = bits
		if typ == pgtypes.Cidr {
			i.Addr = i.Masked(true)
		}

		return pgtypes.NewInet(typ, i), nil
	}
}

// mergeNetworks returns the smallest network that contains both arguments.
func mergeNetworks(a []Value) (Value, error) {
	x, y := a[0].Inet(), a[1].Inet()
	if len(x.Addr) != len(y.Addr) {
		return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "cannot merge addresses from different families")
	}
	x.Bits = x.Prefix(y, min(x.Bits, y.Bits))
	return pgtypes.NewInet(pgtypes.Cidr, inet{Addr: x.Masked(true), Bits: x.Bits}), nil
}

// abbreviate formats a network without the octets that its netmask does not cover.
func abbreviate(a []Value) (Value, error) {
	i := a[0].Inet()
	if len(i.Addr) != 4 {
		return Value{}, sqlstate.New(sqlstate.FeatureNotSupported, "abbrev() is not supported for IPv6 networks")
	}
	octets := strings.Split(i.Host(), ".")[:max(1, (i.Bits+7)/8)]
	return text(strings.Join(octets, ".") + "/" + strconv.Itoa(i.Bits))
}
